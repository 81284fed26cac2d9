package client

import (
	"cmp"
	"fmt"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/input"
	"github.com/pushd/pushd/protocol/wire"
)

// CreateToken returns an HS256 token, which a backend gives to one of its users. secret is a secret
// of the nodes' --auth-hs256-key-file, or the contents of that file, whose first secret signs. A
// Lifetime of 0 means one hour. It sends no request.
func CreateToken(secret []byte, spec protocol.TokenSpec) (string, error) {
	secrets, _, err := input.HS256Secrets(secret)
	if err != nil {
		return "", fmt.Errorf("read the secret: %w", err)
	}
	if spec.Lifetime = cmp.Or(spec.Lifetime, defaultTokenLifetime); spec.Lifetime < time.Second {
		return "", protocol.BadToken.Errorf("the lifetime is %v; it must be at least a second, such as 15 * time.Minute", spec.Lifetime)
	}
	return wire.SignToken([]byte(secrets[0].Reveal()), spec, time.Now())
}
