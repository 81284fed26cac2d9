package auth

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pushd/pushd/protocol"
)

// Ticket identifies a client by a URL. It does not contain the token or API key, so
// somebody who can decrypt it does not get them.
type Ticket struct {
	Issued time.Time
	Key    []byte // for a token, the id of the key that has signed it; for an API key, its hash
	claims []byte // the token's claims; nil: for an API key
}

// A decrypted ticket is: kind (1 byte), issue time in Unix milliseconds (8 bytes), key,
// claims.
const (
	ticketOfToken  byte = 1
	ticketOfAPIKey byte = 2

	ticketHead = 1 + 8
	keyIDBytes = 8
)

// TicketSeal returns the cipher for tickets. Its key is derived from a secret that all
// nodes share. The secret is empty if the node has not joined its cluster yet.
func TicketSeal(secret []byte) (cipher.AEAD, error) {
	if len(secret) == 0 {
		return nil, protocol.NoLeader.Errorf("this node has not joined its cluster yet, so it cannot verify or issue tickets; retry")
	}
	key, err := hkdf.Key(sha256.New, secret, nil, "pushd ticket", 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// Seal returns the encrypted ticket as text.
func (t *Ticket) Seal(a cipher.AEAD) string {
	kind := ticketOfAPIKey
	if t.claims != nil {
		kind = ticketOfToken
	}
	b := binary.BigEndian.AppendUint64([]byte{kind}, uint64(t.Issued.UnixMilli()))
	b = append(append(b, t.Key...), t.claims...)
	return base64.RawURLEncoding.EncodeToString(a.Seal(nil, nil, b, nil))
}

// OpenTicket decrypts the text of a ticket. ok is false if it is invalid.
func OpenTicket(a cipher.AEAD, text string) (t Ticket, ok bool) {
	if len(text) > maxTicketBytes {
		return t, false
	}
	sealed, err := base64.RawURLEncoding.Strict().DecodeString(text)
	if err != nil {
		return t, false
	}
	b, err := a.Open(nil, nil, sealed, nil)
	if err != nil || len(b) < ticketHead+keyIDBytes {
		return t, false
	}
	t.Issued, t.Key = time.UnixMilli(int64(binary.BigEndian.Uint64(b[1:]))), b[ticketHead:]
	if b[0] == ticketOfToken {
		t.Key, t.claims = t.Key[:keyIDBytes], t.Key[keyIDBytes:]
	}
	return t, b[0] == ticketOfToken || b[0] == ticketOfAPIKey && len(t.Key) == sha256.Size
}

// TicketFor makes a ticket for a principal. credential is its token or API key.
func TicketFor(p *Principal, credential string, now time.Time) Ticket {
	if p.Key.api != nil {
		return Ticket{Issued: now, Key: p.Key.digest[:]}
	}
	id, _ := hex.DecodeString(p.Key.id) // valid, because NewKey has encoded it
	parts := strings.Split(credential, ".")
	claims, _ := base64.RawURLEncoding.DecodeString(parts[1]) // valid, because the token was verified
	return Ticket{Issued: now, Key: id, claims: p.ticketClaims(claims)}
}

// ticketClaims reduces a token's claims to what a subscriber needs, with the standard names
// and forms. That keeps URLs short.
func (p *Principal) ticketClaims(token []byte) []byte {
	var settings policy
	if p.auth != nil {
		settings = p.auth.policy
	}
	c := claims{names: settings.names}
	_ = c.decode(token) // valid, because the token was verified
	c.Origin = settings.originOf(&c)
	c.Rate = 0
	for pattern, names := range c.Cap {
		slices.Sort(names)
		c.Cap[pattern] = slices.DeleteFunc(slices.Compact(names), func(name string) bool { return rightNames[name]&readRights == 0 })
		if len(c.Cap[pattern]) == 0 {
			delete(c.Cap, pattern)
		}
	}
	var text bytes.Buffer
	e := json.NewEncoder(&text)
	e.SetEscapeHTML(false) // info must keep its length
	_ = e.Encode(c)        // decoded JSON can be encoded
	return text.Bytes()
}

// ticketOrigin says which settings a ticket's cap depends on, so that the settings at its use apply.
type ticketOrigin struct {
	CapClaim  string              `json:"cap_claim,omitempty"`
	RoleClaim string              `json:"role_claim,omitempty"`
	Roles     []string            `json:"roles,omitempty"`
	Own       map[string][]string `json:"own,omitempty"` // in a ticket of 0.14, whose cap includes its roles: the token's own permissions
}

// originOf returns the roles of a token, and the settings by which its claims were read.
func (p *policy) originOf(c *claims) ticketOrigin {
	o := ticketOrigin{CapClaim: p.names.cap, Roles: p.rolesOf(c.roles)}
	if o.CapClaim == "cap" {
		o.CapClaim = ""
	}
	if len(o.Roles) == 0 {
		return ticketOrigin{CapClaim: o.CapClaim}
	}
	o.RoleClaim = p.names.roles
	return o
}

// applyOrigin restores the roles of a ticket. Claims that the node no longer reads grant nothing.
func (p *policy) applyOrigin(ticket []byte, c *claims) {
	var v struct {
		Origin ticketOrigin `json:"pushd"`
	}
	_ = json.Unmarshal(ticket, &v) // a node has written it
	if c.Cap != nil {
		maps.Copy(c.Cap, v.Origin.Own)
	}
	if v.Origin.CapClaim != "" && v.Origin.CapClaim != p.names.cap {
		c.Cap = nil
	}
	if v.Origin.RoleClaim == p.names.roles {
		c.roles.names = v.Origin.Roles
	}
}

// TicketHolder returns the principal of a ticket. It may only read, and is valid as long
// as the token and its key, but not longer than TicketLife.
func (a *Auth) TicketHolder(ctx context.Context, t *Ticket) (*Principal, error) {
	p, err := a.holderNow(t)
	if err == errUnknownKey && a.jwks != nil && t.claims != nil {
		p, err = a.withFreshKeys(ctx, t.Issued, func() (*Principal, error) { return a.holderNow(t) })
	}
	if err == errUnknownKey {
		return nil, ErrRevoked()
	}
	if err != nil {
		return nil, err
	}
	p.byTicket = true
	if ends := t.Issued.Add(TicketLife); p.Expires.IsZero() || ends.Before(p.Expires) {
		p.Expires = ends
	}
	return a.unlessRevoked(p)
}

// holderNow is TicketHolder, but uses only the keys that this node has. The principal is not shared.
func (a *Auth) holderNow(t *Ticket) (*Principal, error) {
	if t.claims == nil {
		for _, k := range a.api.Load().live[[8]byte(t.Key[:8])] {
			if bytes.Equal(k.digest[:], t.Key) && !k.isRemoved() {
				return &Principal{Subject: k.api.Subject, grants: k.api.grants, Expires: k.api.Expires, Key: k, auth: a}, nil
			}
		}
		return nil, errUnknownKey
	}
	id := hex.EncodeToString(t.Key)
	for _, s := range []*keySource{&a.secrets, &a.public, &a.issued} {
		for _, k := range s.list() {
			if k.id != id {
				continue
			}
			var c claims
			if err := json.Unmarshal(t.claims, &c); err != nil {
				return nil, a.tokenError(err)
			}
			a.policy.applyOrigin(t.claims, &c)
			return a.principalOf(&c, k)
		}
	}
	return nil, errUnknownKey
}
