package dispatch

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"

	"github.com/pushd/pushd/broker/internal/signing"
)

// KeyBytes is the size of the key that seals secrets.
const KeyBytes = signing.KeyBytes

// Fingerprint returns a name for a key that does not reveal the key.
func Fingerprint(key []byte) string {
	sum := sha256.Sum256(append([]byte("pushd webhook key "), key...))
	return hex.EncodeToString(sum[:16])
}

// NewKey returns a random key.
func NewKey() []byte {
	key := make([]byte, KeyBytes)
	_, _ = rand.Read(key) // never fails
	return key
}
