package pushservice

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdh"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
)

// The header of RFC 8188, section 2.1: a salt, the record size, the key's length and the sender's key.
const (
	saltBytes   = 16
	keyBytes    = 65
	headerBytes = saltBytes + 4 + 1 + keyBytes
)

// decrypt opens a message of one record, as a browser does (RFC 8291, section 3.4).
func decrypt(key *ecdh.PrivateKey, auth, body []byte) (string, error) {
	if len(body) < headerBytes || body[saltBytes+4] != keyBytes {
		return "", errors.New("the body has no aes128gcm header with an uncompressed key")
	}
	salt, senderKey, record := body[:saltBytes], body[headerBytes-keyBytes:headerBytes], body[headerBytes:]
	if size := binary.BigEndian.Uint32(body[saltBytes:]); uint64(size) < uint64(len(record)) {
		return "", fmt.Errorf("%d bytes are more than one record of %d", len(record), size)
	}
	sender, err := ecdh.P256().NewPublicKey(senderKey)
	if err != nil {
		return "", fmt.Errorf("the sender's key: %w", err)
	}
	shared, err := key.ECDH(sender)
	if err != nil {
		return "", fmt.Errorf("the shared secret: %w", err)
	}
	material := mac(mac(auth, shared), []byte("WebPush: info\x00"), key.PublicKey().Bytes(), senderKey, []byte{1})
	secret := mac(salt, material)
	block, err := aes.NewCipher(mac(secret, []byte("Content-Encoding: aes128gcm\x00\x01"))[:16])
	if err != nil {
		return "", err
	}
	gcm, err := cipher.NewGCM(block)
	if err != nil {
		return "", err
	}
	padded, err := gcm.Open(nil, mac(secret, []byte("Content-Encoding: nonce\x00\x01"))[:12], record, nil)
	if err != nil {
		return "", fmt.Errorf("decrypt: %w", err)
	}
	payload, last := bytes.CutSuffix(bytes.TrimRight(padded, "\x00"), []byte{2})
	if !last {
		return "", errors.New("the record lacks the delimiter of a last record")
	}
	return string(payload), nil
}

func mac(key []byte, parts ...[]byte) []byte {
	h := hmac.New(sha256.New, key)
	for _, part := range parts {
		h.Write(part)
	}
	return h.Sum(nil)
}
