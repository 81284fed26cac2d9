// An OpenID provider on a free loopback port. It prints its issuer URL.
// The resource urn:AUDIENCE:ALG selects the audience and the algorithm of an access token.
import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import Provider from "oidc-provider";

const server = createServer().listen(0, "127.0.0.1");
await once(server, "listening");
const issuer = `http://127.0.0.1:${server.address().port}`;
const keys = [
  generateKeyPairSync("rsa", { modulusLength: 2048 }),
  generateKeyPairSync("ed25519"),
  ...["P-256", "P-384", "P-521"].map((namedCurve) => generateKeyPairSync("ec", { namedCurve })),
].map((pair) => pair.privateKey.export({ format: "jwk" }));

const provider = new Provider(issuer, {
  jwks: { keys },
  clients: [{
    client_id: "auth0|a.b", client_secret: "secret", token_endpoint_auth_method: "client_secret_post",
    grant_types: ["client_credentials"], redirect_uris: [], response_types: [],
  }],
  ttl: { ClientCredentials: 600 },
  extraTokenClaims: () => ({
    "https://app.example/cap": ["rooms.7=sub,hist"],
    groups: Array.from({ length: 200 }, (_, i) => String(i).padStart(36, "0")),
  }),
  features: {
    devInteractions: { enabled: false },
    clientCredentials: { enabled: true },
    resourceIndicators: {
      getResourceServerInfo(_, resource) {
        const [, audience, alg] = resource.split(":");
        return { audience, scope: "docs:read", accessTokenFormat: "jwt", jwt: { sign: { alg } } };
      },
    },
  },
});
server.on("request", provider.callback());
console.log(issuer);
