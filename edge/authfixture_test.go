package edge

import (
	"encoding/base64"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/pushd/pushd/edge/auth"
)

const testSecret = "a secret of thirty-two bytes or so"

// openTestAuth makes an Auth with files that have these texts; "": no file.
func openTestAuth(t testing.TB, o auth.Options, secrets, apiKeys string) *auth.Auth {
	t.Helper()
	dir := t.TempDir()
	put := func(name, text string) string {
		if text == "" {
			return ""
		}
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	o.HS256KeyFile, o.KeysFile = put("secrets", secrets), put("keys", apiKeys)
	a, err := auth.Open(o)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// token signs claims with testSecret.
func token(t testing.TB, c jwt.MapClaims) string {
	t.Helper()
	claims, err := json.Marshal(c)
	if err != nil {
		t.Fatal(err)
	}
	return tokenOf(t, headerHS256, string(claims))
}

// in returns the time in so many seconds, as claims need it.
func in(seconds int) int64 { return time.Now().Add(time.Duration(seconds) * time.Second).Unix() }

// ann returns the claims of a client with these rights.
func ann(caps map[string][]string) jwt.MapClaims {
	return jwt.MapClaims{"sub": "ann", "exp": in(3600), "cap": caps}
}

// forUs adds the issuer and the audience that the sites with a JWKS URL require.
func forUs(c jwt.MapClaims) jwt.MapClaims {
	c["iss"], c["aud"] = "provider", "us"
	return c
}

// rewrite replaces a file by a new one, so that the change is seen even with the same time and size.
func rewrite(t *testing.T, path, text string) {
	t.Helper()
	tmp := path + ".new"
	if err := os.WriteFile(tmp, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(tmp, path); err != nil {
		t.Fatal(err)
	}
}

const headerHS256 = `{"alg":"HS256","typ":"JWT"}`

// tokenOf signs the text of a header and of claims.
func tokenOf(t testing.TB, header, claims string) string {
	t.Helper()
	text := base64.RawURLEncoding.EncodeToString([]byte(header)) + "." + base64.RawURLEncoding.EncodeToString([]byte(claims))
	sum, err := jwt.SigningMethodHS256.Sign(text, []byte(testSecret))
	if err != nil {
		t.Fatal(err)
	}
	return text + "." + base64.RawURLEncoding.EncodeToString(sum)
}

// newGuarded makes a site with authentication.
func newGuarded(t testing.TB, apiKeys string, change ...func(*Options)) *site {
	t.Helper()
	return newSite(t, append(change, func(o *Options) {
		o.Auth = openTestAuth(t, auth.Options{}, testSecret, apiKeys)
	})...)
}

func bearer(text string) []string { return []string{"Authorization", "Bearer " + text} }

// publishAs publishes a text with a token or an API key.
func (s *site) publishAs(credential, topic, text string) {
	s.t.Helper()
	s.do(http.MethodPost, "/v1/topics/"+topic+"/events", text, append(bearer(credential), "Content-Type", "text/plain")...).want(201)
}

// dialAs opens a WebSocket with a token.
func (s *site) dialAs(path, text string, protocols ...string) *wsClient {
	s.t.Helper()
	return s.dialWith(http.Header{"Authorization": {"Bearer " + text}}, path, protocols...)
}

// mayAll has all rights to all topics of clients.
var mayAll = map[string][]string{"**": {"sub", "hist", "pub", "pres"}}
