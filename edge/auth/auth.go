package auth

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/pushd/pushd/protocol"
)

// Options name the sources of keys. At least one is needed.
type Options struct {
	HS256KeyFile  string // secrets for HS256 tokens
	PublicKeyFile string // PEM: public keys for RSA, ECDSA and EdDSA tokens
	JWKSURL       string // URL of an issuer's public keys; requires Issuer and Audience
	KeysFile      string // API keys, see [APIKey]
	Issuer        string // the iss that a token must have; "": any
	Audience      string // the aud that a token must have; "": any
	Log           *slog.Logger

	JWKSAllowHTTP bool   // JWKSURL may be http beyond loopback
	AudienceClaim string // the claim that replaces aud in tokens that have it; "": none
	CapClaim      string // the claim with the permissions; "" means cap
	RoleClaim     string // the claim with the roles of RoleCap; "" means scope

	AllowSamples bool // HS256KeyFile may have a secret that seems to be a published sample; for development

	// These are entries of the form pattern=permission,permission, between commas or spaces.
	Public     string // read permissions of everybody, even without a credential
	DefaultCap string // permissions of every token; a pattern may contain {sub}
	RoleCap    string // the same for tokens with a role: role/pattern=permissions
}

// Any reports whether there is a source of keys.
func (o Options) Any() bool {
	return o.HS256KeyFile+o.PublicKeyFile+o.JWKSURL+o.KeysFile != ""
}

// Auth identifies clients by their tokens and API keys.
type Auth struct {
	Options Options
	parser  *jwt.Parser
	claims  *jwt.Validator
	log     *slog.Logger
	jwks    *jwks // nil: no issuer is configured

	secrets, public, issued, server keySource
	api                             atomic.Pointer[apiKeys]
	reloading                       sync.Mutex // serializes LookAtFiles

	policy  policy
	guest   *Principal // nil: no topic is public
	buckets buckets

	warnedOfRate atomic.Bool

	revocations    atomic.Pointer[numberedRevocations] // nil: none
	revocationSets atomic.Uint32
	recheck        chan struct{} // capacity 1: the revocations have changed

	// CaughtUp returns the error for all tokens while the node may lack revocations. It must
	// not block, and may be nil. Set it before the first use.
	CaughtUp func() error

	OnRevoked func() // called after keys were removed or changed, or tokens revoked; set it before Run

	// Admit waits until a signature may be checked, and returns the function that ends the check. nil means no
	// limit. Set it before the first use.
	Admit func(context.Context) (leave func(), err error)

	mu            sync.Mutex                       // guards what follows
	recent, older map[[sha256.Size]byte]*Principal // verified tokens by their hash; older has those that were not used recently
}

// Open reads the key files. It does not fetch the issuer's keys: Run does that, or the
// first token that needs them. Errors are *[Error] values.
func Open(o Options) (*Auth, error) {
	a := &Auth{Options: o, log: o.Log, OnRevoked: func() {}, recent: map[[sha256.Size]byte]*Principal{}}
	var err error
	if a.policy, err = newPolicy(o); err != nil {
		return nil, err
	}
	if len(a.policy.public) > 0 {
		a.guest = &Principal{Key: new(authKey), auth: a}
	}
	a.recheck = make(chan struct{}, 1)
	a.parser, a.claims = newParser(o.Issuer, o.Audience)
	if a.log == nil {
		a.log = slog.New(slog.DiscardHandler)
	}
	a.secrets = keySource{setting: "auth-hs256-key-file", file: o.HS256KeyFile, parse: parsePrivateSecrets, lint: secretWarnings}
	if o.AllowSamples {
		a.secrets.parse = parseSecrets
	}
	a.public = keySource{setting: "auth-public-key-file", file: o.PublicKeyFile, parse: parsePublicKeys, lint: publicKeyWarnings}
	a.server = keySource{setting: "auth-keys-file", file: o.KeysFile, parse: a.loadAPIKeys}
	a.issued = keySource{setting: "auth-jwks-url"}
	for _, s := range a.files() {
		if _, err := s.read(a.log); err != nil {
			return nil, &Error{s.setting, err}
		}
	}
	a.api.Store(a.api.Load().with(a.server.list()))
	if o.JWKSURL != "" {
		if a.jwks, err = newJWKS(&a.issued, o.JWKSURL, o.JWKSAllowHTTP); err != nil {
			return nil, &Error{a.issued.setting, err}
		}
		if o.Issuer == "" || o.Audience == "" {
			return nil, &Error{a.issued.setting, errAnyTenant}
		}
	}
	return a, nil
}

var errAnyTenant = errors.New("it requires both --auth-issuer and --auth-audience, because a provider can sign the tokens of other tenants and applications with the same keys; " +
	"if its tokens have client_id or azp instead of aud, name that in --auth-audience-claim")

// Error is an error in a setting.
type Error struct {
	Setting string
	Err     error
}

func (e *Error) Error() string { return fmt.Sprintf("--%s: %v", e.Setting, e.Err) }
func (e *Error) Unwrap() error { return e.Err }

func (a *Auth) files() []*keySource { return []*keySource{&a.secrets, &a.public, &a.server} }

// Run reloads changed files, fetches the issuer's keys and applies revocations until ctx ends.
func (a *Auth) Run(ctx context.Context) {
	var tasks sync.WaitGroup // separate, so that a slow issuer does not delay revocations
	defer tasks.Wait()
	if a.jwks != nil {
		tasks.Go(func() {
			complaint := a.askIssuer(ctx, "")
			repeat(ctx, func() { complaint = a.askIssuer(ctx, complaint) })
		})
	}
	tasks.Go(func() { a.recheckConnections(ctx) })
	repeat(ctx, func() {
		a.LookAtFiles()
		a.buckets.dropFull(time.Now())
	})
}

// repeat calls do every keyFileEvery until ctx ends.
func repeat(ctx context.Context, do func()) {
	tick := time.NewTicker(keyFileEvery)
	defer tick.Stop()
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-tick.C:
			do()
		}
	}
}

// LookAtFiles reloads the key files that have changed.
func (a *Auth) LookAtFiles() {
	a.reloading.Lock()
	defer a.reloading.Unlock()
	changed := false
	for _, s := range a.files() {
		changed = s.look(a.log) || changed
	}
	if changed {
		a.api.Store(a.api.Load().with(a.server.list()))
		a.OnRevoked()
	}
}

// Recall identifies a client by an API key, or by a token that was verified recently.
// ok is false if the token's signature must be checked first.
func (a *Auth) Recall(credential string) (p *Principal, ok bool, err error) {
	switch {
	case len(credential) > maxTokenBytes:
		return nil, true, protocol.BadToken.Errorf("the token has %d bytes, at most %d are allowed", len(credential), maxTokenBytes)
	case strings.HasPrefix(credential, apiKeyPrefix):
		p, err = a.api.Load().find(credential, time.Now())
		return p, true, err
	}
	p = a.remembered(sha256.Sum256([]byte(credential)))
	switch {
	case p == nil || p.Key.isRemoved():
		return nil, false, nil
	case p.Expired(time.Now()):
		return nil, true, WithSubject(protocol.TokenExpired.Errorf("the token has expired; get a new one"), p.Subject)
	}
	p, err = a.unlessRevoked(p)
	return p, true, err
}

// known identifies a client by the keys that this node has. errUnknownKey means that the
// issuer may have the key. Checking a signature may take milliseconds, so this must not
// run on an event loop.
func (a *Auth) known(credential string) (*Principal, error) {
	if p, ok, err := a.Recall(credential); ok {
		return p, err
	}
	p, err := a.verify(credential)
	if err != nil {
		return nil, err
	}
	a.mu.Lock()
	a.keep(sha256.Sum256([]byte(credential)), p)
	a.mu.Unlock()
	return a.unlessRevoked(p)
}

// admitted is known, after waiting for Admit if there is a signature to check.
func (a *Auth) admitted(ctx context.Context, credential string) (*Principal, error) {
	if p, ok, err := a.Recall(credential); ok {
		return p, err
	}
	if a.Admit != nil {
		leave, err := a.Admit(ctx)
		if err != nil {
			return nil, err
		}
		defer leave()
	}
	return a.known(credential) // recalls it again: another request with the same token may have been faster
}

// Identify returns the principal of a token or an API key. If it does not know the
// token's key, it fetches the issuer's keys, but at most once in jwksPause, because
// clients can invent key ids. It delays the error for a forged token, so that one
// connection can't cause much work. While the issuer's keys are unavailable, the error
// has the temporary code [protocol.Overloaded].
func (a *Auth) Identify(ctx context.Context, credential string) (*Principal, error) {
	p, err := a.admitted(ctx, credential)
	if err == errUnknownKey {
		p, err = a.withFreshKeys(ctx, a.issuedAt(credential), func() (*Principal, error) { return a.admitted(ctx, credential) })
	}
	switch err {
	case errUnknownKey:
		return nil, protocol.BadToken.Errorf("the token's key is not among those that its issuer has published at %s; if the key is new, retry in %v", a.jwks.name, jwksPause)
	case errForged:
		select {
		case <-time.After(forgedPause):
		case <-ctx.Done():
		}
	}
	return p, err
}

// remembered returns the principal of a token that was verified recently, else nil. All
// connections with the same token share one principal.
func (a *Auth) remembered(at [sha256.Size]byte) *Principal {
	a.mu.Lock()
	defer a.mu.Unlock()
	p := a.recent[at]
	if p == nil {
		if p = a.older[at]; p != nil {
			a.keep(at, p)
		}
	}
	return p
}

// keep remembers a verified token. The caller holds a.mu.
func (a *Auth) keep(at [sha256.Size]byte, p *Principal) {
	if len(a.recent) >= maxRemembered {
		a.recent, a.older = map[[sha256.Size]byte]*Principal{}, a.recent
	}
	a.recent[at] = p
}
