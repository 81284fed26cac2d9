package auth

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/golang-jwt/jwt/v5"
)

// documents serves JSON by URL, without a network.
type documents map[string]any

func (d documents) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	err := json.NewEncoder(w).Encode(d[r.URL.String()])
	return w.Result(), err
}

func TestDiscoveryFollowsOnlySafeURLs(t *testing.T) {
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	for _, c := range []struct {
		discovery, keys string
		allowHTTP, want bool
	}{
		{"https://id.example/d", "https://keys.example/k", false, true},
		{"https://id.example/d", "http://id.example/k", false, false},
		{"https://id.example/d", "http://localhost/k", false, false},
		{"http://id.example/d", "http://id.example/k", true, true},
		{"https://id.example/d", "https://id.example/d", false, false},
	} {
		o := issuedBy(c.discovery)
		o.JWKSAllowHTTP = c.allowHTTP
		a := openTestAuth(t, o, "", "")
		site := documents{c.keys: map[string]any{"keys": []any{publicJWK(t, "k", key.Public())}}}
		site[c.discovery] = map[string]string{"jwks_uri": c.keys}
		a.jwks.client.Transport = site
		if _, err := a.Identify(t.Context(), signed(t, jwt.SigningMethodES256, key, "k", forUs(ann(nil)))); (err == nil) != c.want {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestAnRSAKeyVerifiesEveryRSAAlgorithmUnlessItNamesOne(t *testing.T) {
	var key crypto.Signer
	key, _ = rsa.GenerateKey(rand.Reader, 2048)
	for _, named := range []string{"", "RS256", "PS256"} {
		public := publicJWK(t, "k", key.Public())
		public["alg"] = named
		a := openTestAuth(t, issuedBy(newIssuer(t, public).URL), "", "")
		for _, alg := range rsaAlgorithms {
			if _, err := a.Identify(t.Context(), signed(t, alg.method, key, "k", forUs(ann(nil)))); (err == nil) != (named == "" || named == alg.name) {
				t.Errorf("%s with a key for %q: got %v", alg.name, named, err)
			}
		}
	}
}
