// Package signing parses, generates and seals the secrets of outbound webhooks, and signs requests as Standard Webhooks
// specifies. It does no I/O, and a [Secret] is safe for concurrent use.
package signing

import (
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"slices"
	"strconv"
	"strings"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/input"
)

// Prefixes of keys in text (Standard Webhooks 1.0.0, "Signature scheme").
const (
	secretPrefix  = "whsec_" // HMAC-SHA256, signature v1
	privatePrefix = "whsk_"  // Ed25519, signatures v1a and v2a
	publicPrefix  = "whpk_"
)

// Sizes of HMAC keys in bytes.
const (
	minSecret = 24
	maxSecret = 64
	newSecret = 32
)

// Secret signs requests: with HMAC, or with Ed25519 if private is set.
type Secret struct {
	text    string
	shared  []byte
	private ed25519.PrivateKey
}

// Parse reads a key as its owner has given it.
func Parse(text string) (Secret, error) {
	text = input.Trim(text)
	body, shared := strings.CutPrefix(text, secretPrefix)
	if !shared {
		return parsePrivate(text)
	}
	key, err := base64.StdEncoding.DecodeString(body)
	if err != nil || len(key) < minSecret || len(key) > maxSecret {
		return Secret{}, protocol.BadRequest.Errorf("secret: %s must be followed by %d to %d bytes in base64; omit the secret to generate one", secretPrefix, minSecret, maxSecret)
	}
	return Secret{text: text, shared: key}, nil
}

func parsePrivate(text string) (Secret, error) {
	body, ok := strings.CutPrefix(text, privatePrefix)
	key, err := base64.StdEncoding.DecodeString(body)
	switch {
	case !ok:
		return Secret{}, protocol.BadRequest.Errorf("secret: must begin with %s (HMAC) or %s (Ed25519); omit it to generate one", secretPrefix, privatePrefix)
	case err == nil && len(key) == ed25519.SeedSize:
		return Secret{text: text, private: ed25519.NewKeyFromSeed(key)}, nil
	case err == nil && len(key) == ed25519.PrivateKeySize:
		return Secret{text: text, private: key}, nil
	}
	return Secret{}, protocol.BadRequest.Errorf("secret: %s must be followed by an Ed25519 seed (32 bytes) or private key (64) in base64", privatePrefix)
}

// Generate returns a random key of the same kind as another.
func Generate(like Secret) Secret {
	key := make([]byte, newSecret)
	_, _ = rand.Read(key) // never fails
	if like.private != nil {
		return Secret{text: privatePrefix + base64.StdEncoding.EncodeToString(key), private: ed25519.NewKeyFromSeed(key)}
	}
	return Secret{text: secretPrefix + base64.StdEncoding.EncodeToString(key), shared: key}
}

// Text returns the key as its owner knows it.
func (s Secret) Text() string { return s.text }

// Public returns the key that receivers verify Ed25519 signatures with, "" for HMAC.
func (s Secret) Public() string {
	if s.private == nil {
		return ""
	}
	return publicPrefix + base64.StdEncoding.EncodeToString(s.private.Public().(ed25519.PublicKey))
}

// Agreement returns what an endpoint that has this key answers to a challenge (Standard Webhooks, "Webhook endpoint
// verification").
func (s Secret) Agreement(endpoint, challenge string) string {
	key, version := s.shared, "v1,"
	if s.private != nil {
		key, version = append(slices.Clone(s.private[ed25519.SeedSize:]), "."+endpoint...), "v2a,"
	}
	for _, text := range []string{"wev-v1", challenge} {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(text))
		key = mac.Sum(nil)
	}
	return version + base64.StdEncoding.EncodeToString(key)
}

// AppendSignatures writes the value of webhook-signature. An HMAC key makes one signature, v1. An Ed25519 key makes
// two: v1a as in Standard Webhooks 1.0.0, and v2a, the only one that newer versions of its libraries verify.
func AppendSignatures(dst []byte, secrets []Secret, endpoint, id string, seconds int64, body []byte) []byte {
	content := make([]byte, 0, len(endpoint)+len(id)+23+len(body))
	content = append(append(content, endpoint...), '.')
	content = append(append(content, id...), '.')
	content = append(strconv.AppendInt(content, seconds, 10), '.')
	content = append(content, body...)
	signed := content[len(endpoint)+1:]
	for i, s := range secrets {
		if i > 0 {
			dst = append(dst, ' ')
		}
		if s.private != nil {
			digest := sha256.Sum256(content)
			dst = base64.StdEncoding.AppendEncode(append(dst, "v1a,"...), ed25519.Sign(s.private, signed))
			dst = base64.StdEncoding.AppendEncode(append(dst, " v2a,"...), ed25519.Sign(s.private, digest[:]))
			continue
		}
		mac := hmac.New(sha256.New, s.shared)
		mac.Write(signed)
		var sum [sha256.Size]byte
		dst = append(dst, "v1,"...)
		dst = base64.StdEncoding.AppendEncode(dst, mac.Sum(sum[:0]))
	}
	return dst
}
