package auth

import (
	"context"
	"time"

	"github.com/pushd/pushd/protocol"
)

// Revocations is an immutable set of revocations.
type Revocations interface {
	// Revokes reports whether a token is revoked. issued is its iat in Unix seconds, 0 if it has none.
	// A false result must stay false at any later time.
	Revokes(subject, tokenID string, issued int64, now time.Time) bool
}

// numberedRevocations lets a principal remember which set it has passed, without keeping that set alive.
type numberedRevocations struct {
	Revocations
	number uint32
}

// SetRevocations replaces the revocations. They apply to requests at once, and [Auth.Run] calls
// OnRevoked for the open connections. It does not block.
func (a *Auth) SetRevocations(r Revocations) {
	a.revocations.Store(&numberedRevocations{r, a.revocationSets.Add(1)})
	select {
	case a.recheck <- struct{}{}:
	default: // the pending check covers this set too
	}
}

// recheckConnections calls OnRevoked after new revocations. That visits every connection, so a
// series of revocations shares its calls.
func (a *Auth) recheckConnections(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-a.recheck:
			a.OnRevoked()
		}
		select {
		case <-ctx.Done():
		case <-time.After(recheckPause):
		}
	}
}

// IsTokenRevoked reports whether a revocation covers the principal's token. A valid token is
// looked up only once in each set of revocations.
func (p *Principal) IsTokenRevoked() bool {
	if !p.isToken {
		return false
	}
	set := p.auth.revocations.Load()
	if set == nil || p.passed.Load() == set.number {
		return false
	}
	if set.Revokes(p.Subject, p.tokenID, p.issued, time.Now()) {
		return true
	}
	p.passed.Store(set.number)
	return false
}

// unlessRevoked returns p if its token is known not to be revoked.
func (a *Auth) unlessRevoked(p *Principal) (*Principal, error) {
	var behind error
	if p.isToken && a.CaughtUp != nil {
		behind = a.CaughtUp() // first, so that it does not vouch for an older set
	}
	switch {
	case behind != nil:
		return nil, WithSubject(behind, p.Subject)
	case p.IsTokenRevoked():
		return nil, WithSubject(errTokenRevoked(), p.Subject)
	}
	return p, nil
}

// errTokenRevoked has the code of an expired token, which makes clients fetch a new one.
func errTokenRevoked() error {
	return protocol.TokenExpired.Errorf("the token was revoked; get a new one, which must have the claim iat")
}
