package webpush

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdh"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"strings"

	"github.com/pushd/pushd/protocol"
)

const (
	pointBytes = 65 // of an uncompressed point on P-256
	authBytes  = 16
	saltBytes  = 16
	tagBytes   = 16
	lastRecord = 2 // the padding delimiter (RFC 8188 §2)
)

// recipient holds a browser's keys.
type recipient struct {
	public *ecdh.PublicKey
	auth   []byte
}

// parseRecipient checks a subscription's keys. Its errors do not contain them.
func parseRecipient(keys protocol.PushKeys) (r recipient, err error) {
	if r.public, err = ecdh.P256().NewPublicKey(decodeBase64(keys.P256DH)); err != nil {
		return r, errors.New("keys.p256dh: must be an uncompressed P-256 public key of 65 bytes, in base64url")
	}
	if r.auth = decodeBase64(keys.Auth); len(r.auth) != authBytes {
		return r, errors.New("keys.auth: must be 16 bytes, in base64url")
	}
	return r, nil
}

// keys returns the canonical text of the keys.
func (r recipient) keys() protocol.PushKeys {
	return protocol.PushKeys{P256DH: encodeBase64(r.public.Bytes()), Auth: encodeBase64(r.auth)}
}

// encrypt returns the body of a request, with a new key pair and salt. The payload has at most maxPayload bytes.
func (r recipient) encrypt(payload []byte) ([]byte, error) {
	sender, err := ecdh.P256().GenerateKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	salt := make([]byte, saltBytes)
	_, _ = rand.Read(salt) // never fails
	return r.encryptWith(sender, salt, payload)
}

// encryptWith returns one aes128gcm record with its header (RFC 8291 §3.4 and §4).
func (r recipient) encryptWith(sender *ecdh.PrivateKey, salt, payload []byte) ([]byte, error) {
	shared, err := sender.ECDH(r.public)
	if err != nil {
		return nil, err
	}
	senderPublic := sender.PublicKey().Bytes()
	material, err := hkdf.Key(sha256.New, shared, r.auth, "WebPush: info\x00"+string(r.public.Bytes())+string(senderPublic), 32)
	if err != nil {
		return nil, err
	}
	key, keyErr := hkdf.Key(sha256.New, material, salt, "Content-Encoding: aes128gcm\x00", 16)
	nonce, nonceErr := hkdf.Key(sha256.New, material, salt, "Content-Encoding: nonce\x00", 12)
	block, blockErr := aes.NewCipher(key)
	if err := errors.Join(keyErr, nonceErr, blockErr); err != nil {
		return nil, err
	}
	gcm, err := cipher.NewGCM(block)
	if err != nil {
		return nil, err
	}
	body := append(make([]byte, 0, headerBytes+len(payload)+1+tagBytes), salt...)
	body = binary.BigEndian.AppendUint32(body, recordBytes)
	body = append(append(body, pointBytes), senderPublic...)
	body = append(append(body, payload...), lastRecord)
	return gcm.Seal(body[:headerBytes], nonce, body[headerBytes:], nil), nil
}

func encodeBase64(b []byte) string { return base64.RawURLEncoding.EncodeToString(b) }

// decodeBase64 accepts both alphabets, with or without padding, because many pages encode keys with btoa. It returns
// nil for anything else.
func decodeBase64(text string) []byte {
	encoding := base64.RawURLEncoding
	if strings.ContainsAny(text, "+/") {
		encoding = base64.RawStdEncoding
	}
	b, err := encoding.DecodeString(strings.TrimRight(text, "="))
	if err != nil {
		return nil
	}
	return b
}
