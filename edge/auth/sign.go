package auth

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// TokenSpec describes a new token.
type TokenSpec protocol.TokenSpec

// SignToken makes an HS256 token. secrets is the text of a file of secrets; the first
// one signs.
func SignToken(secrets []byte, t TokenSpec, now time.Time) (string, error) {
	keys, err := parseSecrets(secrets)
	if err != nil {
		return "", err
	}
	if err := checkClaimNames(Options{CapClaim: t.CapClaim}); err != nil { // its error names the setting
		return "", err
	}
	return wire.SignToken(keys[0].material.([]byte), protocol.TokenSpec(t), now)
}

// NewAPIKey makes an API key, and its line for the file of keys. The line has only a
// hash of the key.
func NewAPIKey(name string, caps map[string][]string, expires *time.Time) (key string, line []byte, err error) {
	var b [32]byte
	_, _ = rand.Read(b[:]) // never fails
	key = apiKeyPrefix + base64.RawURLEncoding.EncodeToString(b[:])
	if line, err = json.Marshal(APIKey{Name: name, Hash: hashAPIKey(key), Cap: caps, Expires: expires}); err != nil {
		return "", nil, err
	}
	_, err = parseAPIKey(line)
	return key, append(line, '\n'), err
}
