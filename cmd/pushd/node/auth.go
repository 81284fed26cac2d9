package node

import (
	"errors"
	"strings"

	"github.com/pushd/pushd/cmd/pushd/internal/datadir"
	"github.com/pushd/pushd/edge/auth"
)

// auth returns the options for authentication.
func (c *Config) auth() auth.Options {
	return auth.Options{
		HS256KeyFile: c.AuthHS256KeyFile, PublicKeyFile: c.AuthPublicKeyFile, JWKSURL: c.AuthJWKSURL, KeysFile: c.AuthKeysFile,
		Issuer: c.AuthIssuer, Audience: c.AuthAudience, Log: c.Log,
		JWKSAllowHTTP: c.AuthJWKSAllowHTTP, AudienceClaim: c.AuthAudienceClaim, CapClaim: c.AuthCapClaim, RoleClaim: c.AuthRoleClaim, AllowSamples: c.dev,
		Public: strings.Join(c.AuthPublic, ","), DefaultCap: strings.Join(c.AuthDefaultCap, ","), RoleCap: strings.Join(c.AuthRoleCap, ","),
	}
}

const noTokenKeys = "no keys are configured to verify tokens; set --auth-hs256-key-file, --auth-public-key-file or --auth-jwks-url"

func (c *Config) verifiesTokens() bool {
	return c.AuthHS256KeyFile != "" || c.AuthPublicKeyFile != "" || c.AuthJWKSURL != ""
}

// authenticates reports whether the API needs credentials.
func (c *Config) authenticates() bool { return c.auth().Any() || c.onlyPusher() }

// lacksClusterKey reports whether a node that joined this one could serve its events without the credentials that this
// one requires. Any account on the host can reach its ports, so such a node stays alone.
func (c *Config) lacksClusterKey() bool {
	return c.authenticates() && c.ClusterKeyFile == "" && !c.InsecureCluster
}

// checkMembership refuses a node that must stay alone, but has peers or is told to join some.
func (c *Config) checkMembership() error {
	if !c.lacksClusterKey() || len(c.Join) == 0 && len((&datadir.Dir{Path: c.DataDir}).Peers()) == 0 {
		return nil
	}
	return &ConfigError{"cluster-key-file", "required in a cluster with authentication, because any account on this host could otherwise join and read every event; " +
		"generate a key with pushctl keygen, stop all nodes and start them with it, or pass --insecure-cluster if you trust those accounts"}
}

// checkAuth refuses invalid keys, and requires some if other machines can
// connect.
func (c *Config) checkAuth() error {
	o := c.auth()
	switch {
	case !c.verifiesTokens() && o.DefaultCap != "":
		return &ConfigError{"auth-default-cap", noTokenKeys}
	case !c.verifiesTokens() && o.RoleCap != "":
		return &ConfigError{"auth-role-cap", noTokenKeys}
	case !c.verifiesTokens() && o.CapClaim != "" && o.CapClaim != "cap":
		return &ConfigError{"auth-cap-claim", noTokenKeys}
	case !o.Any() && o.Public != "":
		return &ConfigError{"auth-public", "no keys are configured, so everybody could also publish and read all other topics; set --auth-keys-file or --auth-hs256-key-file"}
	case o.Any() && c.InsecureNoAuth:
		return &ConfigError{"insecure-no-auth", "cannot be combined with authentication keys; remove one or the other"}
	case !o.Any() && o.Issuer != "":
		return &ConfigError{"auth-issuer", noTokenKeys}
	case !o.Any() && o.Audience != "":
		return &ConfigError{"auth-audience", noTokenKeys}
	case !o.Any() && !c.InsecureNoAuth && !loopback(c.ClientAddr) && !c.onlyPusher():
		return &ConfigError{"client-addr", c.ClientAddr + " is reachable from other hosts and no keys are configured; set --auth-hs256-key-file, --auth-jwks-url, --auth-public-key-file or --auth-keys-file, use a loopback address, or pass --insecure-no-auth if everybody may read and publish"}
	}
	o.Log = nil // Start says what is to be said
	if _, err := openAuth(o); err != nil {
		return err
	}
	return c.checkMembership()
}

// openAuth reads the keys. It returns nil if none are configured.
func openAuth(o auth.Options) (*auth.Auth, error) {
	if !o.Any() {
		return nil, nil
	}
	a, err := auth.Open(o)
	if e, ok := errors.AsType[*auth.Error](err); ok {
		return nil, &ConfigError{e.Setting, e.Err.Error()}
	}
	return a, err
}
