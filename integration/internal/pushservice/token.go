package pushservice

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"strings"
	"time"
)

// maxTokenLife is the limit of RFC 8292, section 2.
const maxTokenLife = 24 * time.Hour

// token is a VAPID token with a valid signature, audience and subject.
type token struct {
	key     string // in base64url
	expires time.Time

	inFlight int // guarded by the service's mutex
}

// parseToken checks an Authorization header (RFC 8292, section 3). An empty subject accepts any address.
func parseToken(header, audience, subject string) (*token, error) {
	list, ok := strings.CutPrefix(header, "vapid ")
	if !ok {
		return nil, errors.New("the Authorization header lacks the scheme vapid")
	}
	parameters := map[string]string{}
	for parameter := range strings.SplitSeq(list, ",") {
		name, value, _ := strings.Cut(strings.TrimSpace(parameter), "=")
		parameters[name] = value
	}
	parts := strings.Split(parameters["t"], ".")
	if len(parts) != 3 {
		return nil, errors.New("the parameter t is not a JWT")
	}
	var head struct{ Alg string }
	var claims struct {
		Aud, Sub string
		Exp      int64
	}
	if err := errors.Join(verify(parameters["k"], parts[0]+"."+parts[1], parts[2]), decodeJSON(parts[0], &head), decodeJSON(parts[1], &claims)); err != nil {
		return nil, fmt.Errorf("the token: %w", err)
	}
	switch {
	case head.Alg != "ES256":
		return nil, fmt.Errorf("got algorithm %q, want ES256", head.Alg)
	case claims.Aud != audience:
		return nil, fmt.Errorf("got audience %q, want %q", claims.Aud, audience)
	case subject != "" && claims.Sub != subject:
		return nil, fmt.Errorf("got subject %q, want %q", claims.Sub, subject)
	case !strings.HasPrefix(claims.Sub, "mailto:") && !strings.HasPrefix(claims.Sub, "https:"):
		return nil, fmt.Errorf("got subject %q, want a mailto: or https: address", claims.Sub)
	}
	return &token{key: parameters["k"], expires: time.Unix(claims.Exp, 0)}, nil
}

func (t *token) checkExpiry(now time.Time) error {
	if left := t.expires.Sub(now); left <= 0 || left > maxTokenLife {
		return fmt.Errorf("the token expires in %v, want within %v", left, maxTokenLife)
	}
	return nil
}

func verify(key, signed, signature string) error {
	point, err := base64.RawURLEncoding.DecodeString(key)
	if err != nil {
		return fmt.Errorf("the parameter k: %w", err)
	}
	public, err := ecdsa.ParseUncompressedPublicKey(elliptic.P256(), point)
	if err != nil {
		return fmt.Errorf("the parameter k: %w", err)
	}
	rs, err := base64.RawURLEncoding.DecodeString(signature)
	digest := sha256.Sum256([]byte(signed))
	if err != nil || len(rs) != 64 || !ecdsa.Verify(public, digest[:], new(big.Int).SetBytes(rs[:32]), new(big.Int).SetBytes(rs[32:])) {
		return errors.New("invalid signature")
	}
	return nil
}

func decodeJSON(part string, into any) error {
	text, err := base64.RawURLEncoding.DecodeString(part)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, into)
}
