package auth

import (
	"crypto/ed25519"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/pushd/pushd/protocol"
)

// RoundTrip serves the issuer's keys without a socket, for tests in fake time.
func (i *issuer) RoundTrip(*http.Request) (*http.Response, error) {
	i.asked.Add(1)
	body, _ := i.body.Load().(string)
	status := http.StatusOK
	if body == "" {
		status = http.StatusServiceUnavailable
	}
	return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(body))}, nil
}

// rotate publishes a new key in place of all others, and returns a token signed with it.
func (i *issuer) rotate(t *testing.T, kid string) string {
	public, private, _ := ed25519.GenerateKey(nil)
	i.publish(publicJWK(t, kid, public))
	return signed(t, jwt.SigningMethodEdDSA, private, kid, forUs(jwt.MapClaims{"iat": in(0), "exp": in(86400)}))
}

func runWithIssuer(t *testing.T, i *issuer) (a *Auth, want func(what, token string, code protocol.Code)) {
	a = openTestAuth(t, issuedBy("https://issuer.example/jwks"), "", "")
	a.jwks.client.Transport = i
	go a.Run(t.Context())
	synctest.Wait()
	return a, func(what, token string, code protocol.Code) {
		t.Helper()
		synctest.Wait()
		_, err := a.Identify(t.Context(), token)
		wantCode(t, what, err, code)
	}
}

func TestAFailedFirstFetchIsTemporary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := &issuer{}
		a, want := runWithIssuer(t, i)
		token := i.rotate(t, "one")
		want("without keys", token, protocol.Overloaded)
		if a.KeysError() == nil {
			t.Error("without keys: got no KeysError")
		}
		time.Sleep(time.Second)
		synctest.Wait()
		wantCode(t, "KeysError a second later", a.KeysError(), "")
		want("a second later", token, "")
	})
}

func TestANewKeyIsNotRejectedBeforeTheIssuerWasAsked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := &issuer{}
		first := i.rotate(t, "one")
		_, want := runWithIssuer(t, i)
		want("just after a scheduled fetch", i.rotate(t, "two"), "")
		time.Sleep(2 * time.Second)
		third := i.rotate(t, "three")
		want("while fetches are rate limited", third, protocol.Overloaded)
		want("a revoked key", first, protocol.BadToken)
		if got := i.asked.Load(); got != 2 {
			t.Errorf("got %d fetches, want 2", got)
		}
		time.Sleep(jwksPause)
		want("after the pause", third, "")
	})
}

func TestOnlyAWellFormedSetRevokesKeys(t *testing.T) {
	for body, code := range map[string]protocol.Code{
		`{"keys":[]}`: protocol.BadToken, "\ufeff" + `{"keys":[{"kty":"oct"}]}`: protocol.BadToken,
		"": "", "<html>": "", `{"error":"busy"}`: "", `{"keys":null}`: "",
	} {
		synctest.Test(t, func(t *testing.T) {
			i := &issuer{}
			token := i.rotate(t, "one")
			_, want := runWithIssuer(t, i)
			want("at first", token, "")
			i.body.Store(body)
			time.Sleep(jwksEvery + time.Second)
			want(body, token, code)
		})
	}
}
