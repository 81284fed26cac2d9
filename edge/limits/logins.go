package limits

import (
	"errors"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/pushd/pushd/edge/auth"
	"github.com/pushd/pushd/protocol"
)

// Logins limits the invalid tokens and API keys that a client address may send in a
// minute. The limit does not apply to valid API keys, and to tokens that this node has
// verified recently: checking them is cheap, and they can't be guessed.
type Logins struct {
	Max     int // per address and minute; 0: any number
	Clients *Conns
	Reached *Reached

	mu     sync.Mutex         // guards what follows
	minute time.Time          // the present minute
	failed map[netip.Addr]int // at most maxLoginAddrs
}

// Check returns an error if an address has sent too many invalid tokens.
func (g *Logins) Check(at netip.Addr, now time.Time) error {
	if g.Max == 0 || !at.IsValid() {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.minute.Equal(now.Truncate(time.Minute)) || g.failed[at] < g.Max {
		return nil
	}
	g.Reached.Add(FailedLogins)
	e := protocol.TooManyRequests.Errorf("your address has sent %d invalid tokens within a minute, the maximum (--max-failed-logins)", g.Max)
	e.RetryAfter = g.minute.Add(time.Minute).Sub(now)
	return e
}

// note counts err if it means that a token or an API key is invalid. Expired and revoked
// ones do not count.
func (g *Logins) note(at netip.Addr, now time.Time, err error) {
	if _, revoked := errors.AsType[*auth.RevokedError](err); g.Max == 0 || !at.IsValid() || revoked || protocol.CodeOf(err) != protocol.BadToken {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if minute := now.Truncate(time.Minute); !g.minute.Equal(minute) {
		g.minute, g.failed = minute, map[netip.Addr]int{}
	}
	if _, known := g.failed[at]; known || len(g.failed) < maxLoginAddrs {
		g.failed[at]++
	}
}

// Refusal counts the error for a client's credential. It returns this error, or that of
// Check.
func (g *Logins) Refusal(from *Client, r *http.Request, err error) error {
	at, now := g.Address(from, r), time.Now()
	if protocol.CodeOf(err) == protocol.BadToken {
		if full := g.Check(at, now); full != nil {
			return auth.WithSubject(full, auth.SubjectOf(err))
		}
	}
	g.note(at, now, err)
	return err
}

// Address returns the address by which a request's invalid token is counted, the zero
// address if it is unknown.
func (g *Logins) Address(from *Client, r *http.Request) netip.Addr {
	switch {
	case from == nil || g.Max == 0:
		return netip.Addr{}
	case from.ViaProxy:
		return key(g.Clients.forwarded(r.Header))
	}
	return from.Key
}
