package edge

import (
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/pushd/pushd/edge/auth"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// awaitRoomInTheMinute waits for the next minute if this one ends soon, because failed logins are counted per minute.
func awaitRoomInTheMinute() {
	if left := time.Until(time.Now().Truncate(time.Minute).Add(time.Minute)); left < 15*time.Second {
		time.Sleep(left)
	}
}

func TestInvalidTokensOfAnAddressAreLimited(t *testing.T) {
	key, line, err := auth.NewAPIKey("billing", mayAll, nil)
	if err != nil {
		t.Fatal(err)
	}
	s := newGuarded(t, string(line), trusting("127.0.0.0/8", 0), func(o *Options) { o.Limits.FailedLogins = 2 })
	known, fresh := token(t, ann(mayAll)), token(t, jwt.MapClaims{"sub": "bob", "exp": in(3600), "cap": mayAll})
	ask := func(path, credential, from string) answer {
		return s.get(path, append(bearer(credential), "X-Forwarded-For", from)...)
	}
	const read, call = "/v1/topics/a/events", "/v1/topics?limit=1" // by a loop, and by a handler
	awaitRoomInTheMinute()
	ask(read, known, "192.0.2.1").want(200)
	ask(read, token(t, jwt.MapClaims{"exp": in(-60)}), "192.0.2.1").wantProblem(protocol.TokenExpired)
	ask(read, fresh+"x", "192.0.2.1")
	ask(call, "pk_x", "192.0.2.1")
	for _, path := range []string{read, call} {
		for _, credential := range []string{fresh, fresh + "y", "pk_y"} {
			if a := ask(path, credential, "192.0.2.1").wantProblem(protocol.TooManyRequests); a.Header.Get("Retry-After") == "" {
				t.Errorf("%s: the refusal does not say when to try again", path)
			}
		}
	}
	ask(read, known, "192.0.2.1").want(200) // verified before
	ask(read, key, "192.0.2.1").want(200)
	ask(read, fresh, "192.0.2.2").want(200)
}

func TestARefreshCountsAsALogin(t *testing.T) {
	s := newGuarded(t, "", func(o *Options) { o.Limits.FailedLogins = 2 })
	c := s.dialAs("/v1/events", token(t, ann(mayAll)), wire.SubprotocolJSON)
	awaitRoomInTheMinute()
	for range 2 {
		c.send(`{"id":1,"refresh":{"token":"pk_x"}}`)
		c.push()
	}
	c.send(`{"id":1,"refresh":{"token":"pk_x"}}`)
	c.wantError(protocol.TooManyRequests)
}
