package auth

import (
	"cmp"
	"encoding/base64"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// errUnknownKey means that this node does not have the token's key, but the issuer may
// have it.
var errUnknownKey = errors.New("the token's key is not known yet")

// errForged means that none of the node's keys has signed the token.
var errForged = protocol.BadToken.Errorf("none of this node's keys has signed the token; check the signing key")

// otherTokenTypes are values of typ for messages that identity providers sign with the keys of
// their access tokens (RFC 8725 §3.11).
var otherTokenTypes = []string{"logout+jwt", "secevent+jwt", "token-introspection+jwt"}

// newParser returns a parser of tokens, and a validator of their claims.
func newParser(issuer, audience string) (*jwt.Parser, *jwt.Validator) {
	o := []jwt.ParserOption{
		jwt.WithExpirationRequired(), jwt.WithIssuedAt(), jwt.WithLeeway(authLeeway), jwt.WithStrictDecoding(),
	}
	if issuer != "" {
		o = append(o, jwt.WithIssuer(issuer))
	}
	if audience != "" {
		o = append(o, jwt.WithAudience(audience))
	}
	return jwt.NewParser(o...), jwt.NewValidator(o...)
}

// verify verifies a token and returns its principal. The error is for the client, or
// errUnknownKey. The parser can verify, too, but only with a single key.
func (a *Auth) verify(token string) (*Principal, error) {
	c := claims{names: a.policy.names}
	t, _, err := a.parser.ParseUnverified(token, &c)
	if err != nil {
		return nil, WithSubject(a.tokenError(err), a.signedSubject(token))
	}
	if !slices.ContainsFunc(tokenAlgorithms, func(g *jwtAlgorithm) bool { return g.method == t.Method }) {
		return nil, a.tokenError(jwt.ErrTokenUnverifiable)
	}
	if err := checkTokenHeader(t.Raw); err != nil {
		return nil, err
	}
	if _, critical := t.Header["crit"]; critical {
		return nil, protocol.BadToken.Errorf("the token's header has crit, which is not supported (RFC 7515)")
	}
	if kind, _ := t.Header["typ"].(string); slices.Contains(otherTokenTypes, strings.TrimPrefix(strings.ToLower(kind), "application/")) {
		return nil, protocol.BadToken.Errorf("a token of the type %s does not authenticate a client; send an access token", kind)
	}
	key, err := a.keyOf(t)
	if err != nil {
		return nil, err
	}
	return a.principalOf(&c, key)
}

// principalOf checks the claims of a verified token and returns its principal.
func (a *Auth) principalOf(c *claims, key *authKey) (p *Principal, err error) {
	defer func() { err = WithSubject(err, c.Subject) }()
	if err := a.claims.Validate(c); err != nil {
		return nil, a.tokenError(err)
	}
	p = &Principal{Subject: c.Subject, Expires: c.ExpiresAt.Time, Key: key, auth: a, isToken: true, tokenID: c.ID, rate: float32(max(c.Rate, 0))}
	if c.Rate == notARate && !a.warnedOfRate.Swap(true) {
		a.log.Warn("a token's rate claim is not a positive number; such tokens have no rate limit", "sub", c.Subject)
	}
	if c.IssuedAt != nil {
		p.issued = c.IssuedAt.Unix()
	}
	if p.grants, err = a.policy.grantsOf(c); err != nil {
		return nil, err
	}
	if string(c.Info) != "null" {
		if p.Info, err = wire.CheckInfo(c.Info); err != nil {
			return nil, protocol.BadToken.Errorf("info: %s", errorDetail(err))
		}
	}
	return p, nil
}

// checkTokenHeader refuses a header that has a field twice, such as two algorithms.
func checkTokenHeader(token string) error {
	encoded, _, _ := strings.Cut(token, ".")
	header, err := base64.RawURLEncoding.DecodeString(encoded)
	if err == nil {
		_, err = objectValues(header)
	}
	if err != nil {
		return protocol.BadToken.Errorf("the token's header is malformed: %v", err)
	}
	return nil
}

// keyOf returns the key that has signed a token. It tries only a few keys, because
// anybody can send forged tokens.
func (a *Auth) keyOf(t *jwt.Token) (*authKey, error) {
	name := t.Method.Alg()
	issued, own := a.candidates(name, t.Header["kid"])
	tried := own
	if len(issued) <= maxTried {
		tried = append(issued, own...)
	}
	signed := t.Raw[:max(strings.LastIndexByte(t.Raw, '.'), 0)]
	for _, k := range tried {
		if t.Method.Verify(signed, t.Signature, k.material) == nil {
			return k, nil
		}
	}
	bad := protocol.BadToken.Errorf
	switch {
	case len(issued) > maxTried:
		return nil, bad("any of %d keys of the issuer may have signed the token; set kid in its header", len(issued))
	case len(issued) == 0 && a.jwks != nil && name != AlgHS256.name:
		return nil, errUnknownKey
	case len(tried) == 0:
		return nil, bad("the token is signed with %s; this node accepts %s", protocol.Quote(name), orNothing(a.algorithms()))
	}
	return nil, errForged
}

// candidates returns the keys that may have signed a token: the issuer's with the
// token's kid, and all keys of files, which have no kid.
func (a *Auth) candidates(alg string, kid any) (issued, own []*authKey) {
	name, _ := kid.(string)
	for _, k := range a.issued.list() {
		if k.verifies(alg) && (name == "" || k.kid == name) {
			issued = append(issued, k)
		}
	}
	for _, s := range []*keySource{&a.secrets, &a.public} {
		for _, k := range s.list() {
			if k.verifies(alg) {
				own = append(own, k)
			}
		}
	}
	return issued, own
}

// algorithms returns the algorithms of the present keys.
func (a *Auth) algorithms() (names []string) {
	for _, s := range []*keySource{&a.secrets, &a.public, &a.issued} {
		for _, k := range s.list() {
			for _, alg := range tokenAlgorithms {
				if k.verifies(alg.name) && !slices.Contains(names, alg.name) {
					names = append(names, alg.name)
				}
			}
		}
	}
	return names
}

func orNothing(names []string) string {
	if len(names) == 0 {
		return "no tokens, only API keys"
	}
	return strings.Join(names, ", ")
}

// tokenError explains why a token was refused, without quoting it.
func (a *Auth) tokenError(err error) error {
	if e, ok := errors.AsType[*protocol.Error](err); ok {
		return e
	}
	bad := protocol.BadToken.Errorf
	switch {
	case errors.Is(err, jwt.ErrTokenExpired):
		return protocol.TokenExpired.Errorf("the token has expired; get a new one")
	case errors.Is(err, jwt.ErrTokenNotValidYet):
		return bad("the token is not valid yet (nbf); check the clocks")
	case errors.Is(err, jwt.ErrTokenUsedBeforeIssued):
		return bad("the token is from the future (iat); check the clocks")
	case errors.Is(err, jwt.ErrTokenInvalidAudience):
		return bad("the token is not for this audience; %s must be %s", cmp.Or(a.Options.AudienceClaim, "aud"), protocol.Quote(a.Options.Audience))
	case errors.Is(err, jwt.ErrTokenInvalidIssuer):
		return bad("the token is from another issuer; iss must be %s", protocol.Quote(a.Options.Issuer))
	case errors.Is(err, jwt.ErrTokenRequiredClaimMissing):
		return bad("the token lacks a claim; exp is always needed, and aud and iss if this node checks them (--auth-audience-claim names a substitute for aud)")
	case errors.Is(err, jwt.ErrTokenUnverifiable):
		return bad("the token's algorithm is not accepted; this node accepts %s", orNothing(a.algorithms()))
	}
	return bad("the token is malformed; send a JSON Web Token, or an API key, which begins with %s", apiKeyPrefix)
}

// Expired reports whether the token has expired. It allows for authLeeway.
func (p *Principal) Expired(now time.Time) bool {
	return !p.Expires.IsZero() && !now.Before(p.Expires.Add(authLeeway))
}
