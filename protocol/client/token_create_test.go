package client

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/pushd/pushd/protocol"
)

const signingSecret = "8c1f0b7e5d3a49c6b2e7f4a1d09c5e38"

func TestACreatedTokenVerifiesWithAnotherLibrary(t *testing.T) {
	spec := protocol.TokenSpec{Subject: "zoë", Cap: map[string][]string{"a.*": {"sub"}}, Info: json.RawMessage(`{"n": 1}`), Rate: 0.5, ID: "t1"}
	for _, secret := range []string{signingSecret, "\ufeff# rotated\r\n" + signingSecret + "\r\n5e38d09cf4a1b2e749c65d3a0b7e8c1f\r\n"} {
		token, err := CreateToken([]byte(secret), spec)
		if err != nil {
			t.Fatal(err)
		}
		claims := jwt.MapClaims{}
		if _, err := jwt.ParseWithClaims(token, claims, func(*jwt.Token) (any, error) { return []byte(signingSecret), nil }, jwt.WithIssuedAt()); err != nil {
			t.Fatalf("%q: %v", secret, err)
		}
		claims["exp"], claims["iat"] = claims["exp"].(float64)-claims["iat"].(float64), 0
		const want = `{"cap":{"a.*":["sub"]},"exp":3600,"iat":0,"info":{"n":1},"jti":"t1","rate":0.5,"sub":"zoë"}`
		if got, _ := json.Marshal(claims); string(got) != want {
			t.Errorf("%q: got %s, want %s", secret, got, want)
		}
	}
}

func TestCreateTokenNamesWhatIsWrong(t *testing.T) {
	for _, c := range []struct {
		secret string
		spec   protocol.TokenSpec
		want   string
	}{
		{"", protocol.TokenSpec{}, "read the secret"},
		{"auth.key", protocol.TokenSpec{}, "read the secret"},
		{"{{ .Values.pushd.authSecret }}", protocol.TokenSpec{}, "read the secret"},
		{signingSecret, protocol.TokenSpec{Lifetime: 3600}, "at least a second"},
		{signingSecret, protocol.TokenSpec{Lifetime: -time.Hour}, "at least a second"},
		{signingSecret, protocol.TokenSpec{Cap: map[string][]string{"a": {"subscribe"}}}, "is not a permission"},
		{signingSecret, protocol.TokenSpec{Info: json.RawMessage("Ann")}, "not JSON"},
		{signingSecret, protocol.TokenSpec{CapClaim: "exp"}, "another meaning"},
	} {
		if token, err := CreateToken([]byte(c.secret), c.spec); token != "" || err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q, %+v: got %q and %v, want %q", c.secret, c.spec, token, err, c.want)
		}
	}
}
