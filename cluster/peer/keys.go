package peer

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"errors"
	"fmt"
	"math/big"
	"strings"
	"time"

	"github.com/pushd/pushd/protocol/input"
)

// Keys are the cluster's secrets, 32 bytes each. A node with a key is a member:
// keys encrypt gossip, and nodes prove with certificates derived from them that
// they have one. The first key is used; all are accepted, so that keys can be
// changed while the cluster runs.
type Keys [][]byte

// ErrBadKey says that a text holds no cluster keys.
var ErrBadKey = errors.New("not a cluster key")

// NewKey makes a key, as a line of text.
func NewKey() string {
	key := make([]byte, keyBytes)
	_, _ = rand.Read(key) // never fails
	return base64.StdEncoding.EncodeToString(key)
}

// ParseKeys reads one key per line. It follows the rules of [input.SecretLines] and
// [input.ParseStoredSecret], and accepts the encodings of [input.Text].
func ParseKeys(text []byte) (keys Keys, err error) {
	if text, err = input.Text(text); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrBadKey, err)
	}
	for number, line := range input.SecretLines(text) {
		if line, _, _ = strings.Cut(line, "#"); line == "" { // base64 has no #
			continue
		}
		secret, err := input.ParseStoredSecret(line)
		if err != nil {
			return nil, fmt.Errorf("%w: line %d: %w", ErrBadKey, number, err)
		}
		key, err := base64.StdEncoding.DecodeString(secret.Reveal())
		switch {
		case err != nil || len(key) != keyBytes:
			return nil, fmt.Errorf("%w: line %d is not %d bytes in base64; create a key with pushctl keygen", ErrBadKey, number, keyBytes)
		case len(keys) == maxKeys:
			return nil, fmt.Errorf("%w: line %d exceeds the limit of %d keys", ErrBadKey, number, maxKeys)
		}
		keys = append(keys, key)
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("%w: the file has no keys; create one with pushctl keygen", ErrBadKey)
	}
	return keys, nil
}

// derive returns a secret for one purpose, made from a key.
func derive(key []byte, purpose string) []byte {
	secret, err := hkdf.Key(sha256.New, key, nil, "pushd 1 "+purpose, keyBytes)
	if err != nil {
		panic("cluster: deriving a key: " + err.Error()) // lengths are constants
	}
	return secret
}

// TLS returns the configuration for connections between nodes. Both sides need
// a certificate from an authority that one of the keys makes.
func (k Keys) TLS() (*tls.Config, error) {
	pool := x509.NewCertPool()
	for _, key := range k {
		authority, _, err := authorityOf(key)
		if err != nil {
			return nil, err
		}
		pool.AddCert(authority)
	}
	own, err := issue(k[0])
	if err != nil {
		return nil, err
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{own}, ServerName: peerName,
		RootCAs: pool, ClientCAs: pool, ClientAuth: tls.RequireAndVerifyClientCert,
	}, nil
}

// authorityOf returns the certificate authority derived from a key. It is the
// same at each node, so only the key has to be distributed.
func authorityOf(key []byte) (*x509.Certificate, ed25519.PrivateKey, error) {
	private := ed25519.NewKeyFromSeed(derive(key, "authority"))
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "pushd cluster"},
		NotBefore: time.Unix(0, 0), NotAfter: time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		return nil, nil, fmt.Errorf("create the cluster's certificate: %w", err)
	}
	cert, err := x509.ParseCertificate(der)
	return cert, private, err
}

// issue makes a certificate for this process. It is valid practically forever,
// because the key decides who is a member, and clocks may differ.
func issue(key []byte) (tls.Certificate, error) {
	authority, signer, err := authorityOf(key)
	if err != nil {
		return tls.Certificate{}, err
	}
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("generate this node's key: %w", err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: pkix.Name{CommonName: peerName}, DNSNames: []string{peerName},
		NotBefore: time.Unix(0, 0), NotAfter: authority.NotAfter, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, authority, public, signer)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("create this node's certificate: %w", err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private}, nil
}

// ExplainKeyError returns a clear text for memberlist's errors about different
// keys, "" for other errors.
func ExplainKeyError(err error, own bool) string {
	text := err.Error()
	switch {
	case strings.Contains(text, "no installed keys could decrypt"):
		return "it has another cluster key than this node, or accepts no peer without one; give both nodes the same --cluster-key-file"
	case strings.Contains(text, "encryption is not configured"):
		return "it requires a cluster key and this node has none; give both nodes the same --cluster-key-file"
	case strings.Contains(text, "remote state is not encrypted"):
		return "it has no cluster key and this node has one; give all nodes the same --cluster-key-file"
	case own && strings.HasSuffix(text, "EOF"):
		return "it closed the connection: it may have another cluster key than this node, or none; give both nodes the same --cluster-key-file"
	}
	return ""
}
