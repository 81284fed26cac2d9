package users

import (
	"crypto/sha256"
	"fmt"
	"math"
	"strings"
	"sync"
	"time"

	"github.com/pushd/pushd/edge/auth"
	"github.com/pushd/pushd/protocol"
)

const (
	maxNameBytes = 256
	// period is the length of the two intervals, in seconds, that recent figures cover: the current one and the one before.
	period = 40
)

// Kind says what names a user.
type Kind uint8

// The kinds are the fields of [protocol.UserID].
const (
	Sub Kind = iota
	Key
	Addr
	kinds
)

// ID names a user. The table keeps Name, so it must not be a part of a larger string.
type ID struct {
	Kind Kind
	Name string
}

// Of returns the user of a principal, or else the one with a name. named is false if the client has neither.
func Of(who *auth.Principal, name string) (id ID, named bool) {
	switch {
	case who != nil && who.Subject != "" && who.IsAPIKey():
		return ID{Key, who.Subject}, true
	case who != nil && who.Subject != "":
		return ID{Sub, who.Subject}, true
	}
	return ID{Sub, strings.Clone(name)}, name != "" // it may be a part of a URL with a ticket
}

// shortened limits the length of the name. Different names stay different.
func (id ID) shortened() ID {
	if len(id.Name) > maxNameBytes {
		const kept = maxNameBytes - 32
		sum := sha256.Sum256([]byte(id.Name))
		id.Name = fmt.Sprintf("%s…%x", strings.ToValidUTF8(id.Name[:kept], ""), sum[:8])
	}
	return id
}

func (id ID) public() protocol.UserID {
	switch id.Kind {
	case Sub:
		return protocol.UserID{Sub: id.Name}
	case Key:
		return protocol.UserID{Key: id.Name}
	}
	return protocol.UserID{Addr: id.Name}
}

// Transport is a [protocol.Transport] in one byte.
type Transport uint8

// The transports, in the order in which a row lists them.
const (
	WebSocket Transport = iota
	SSE
	LongPoll
	Poll
	HTTP
)

var transportNames = [...]protocol.Transport{
	protocol.TransportWebSocket, protocol.TransportSSE, protocol.TransportLongPoll, protocol.TransportPoll, protocol.TransportHTTP,
}

// second is a Unix time; 0: never.
type second uint32

func secondOf(t time.Time) second { return second(t.Unix()) }

func (s second) time() time.Time {
	if s == 0 {
		return time.Time{}
	}
	return time.Unix(int64(s), 0).UTC()
}

// Counts is some activity of a user.
type Counts struct {
	Requests, Published, Sent, Gaps uint32
}

// recent is the activity of one period.
type recent struct{ requests, published, sent uint32 }

// Row is one user. A connected user has one, so its fields are as small as they can be.
type Row struct {
	name         string
	older, newer *Row // in the table's list; guarded by the table's lock

	mu                        sync.Mutex // guards what follows
	requests, published, sent uint64
	gaps                      uint32
	periods                   [2]recent // that of the later of lastSeen and lastSent, and the one before
	lastSeen, lastSent        second
	closed                    second
	connections               int32 // changed under the table's lock too
	kind                      Kind  // immutable
	transports                uint8 // a bit for each
	closedTransport           Transport
	closedReason              uint8 // index in Table.reasons
}

// Add counts activity. Requests and publishes belong to a user whom [Table.Visit] has just seen.
func (r *Row) Add(c Counts, now time.Time) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if c.Sent > 0 || c.Gaps > 0 {
		r.lastSent = r.advance(secondOf(now))
	}
	r.requests += uint64(c.Requests)
	r.published += uint64(c.Published)
	r.sent += uint64(c.Sent)
	r.gaps += min(c.Gaps, math.MaxUint32-r.gaps)
	r.periods[0].requests += c.Requests
	r.periods[0].published += c.Published
	r.periods[0].sent += c.Sent
}

// advance moves the periods to a time, which it returns for lastSeen or lastSent. Loops read the clock at different
// moments, so a time that is slightly earlier than the row's counts as that. r.mu is held.
func (r *Row) advance(now second) second {
	latest := max(r.lastSeen, r.lastSent)
	if now < latest && latest-now < period {
		return latest
	}
	r.periods = r.periodsAt(now)
	r.lastSeen, r.lastSent = min(r.lastSeen, now), min(r.lastSent, now) // the clock may have been set back
	return now
}

// periodsAt returns the period of a time and the one before it. r.mu is held.
func (r *Row) periodsAt(now second) [2]recent {
	switch int64(now/period) - int64(max(r.lastSeen, r.lastSent)/period) {
	case -1, 0:
		return r.periods
	case 1:
		return [2]recent{1: r.periods[0]}
	}
	return [2]recent{}
}

// recentAt returns the activity of about the last minute. r.mu is held.
func (r *Row) recentAt(now second) (a protocol.UserActivity) {
	for _, p := range r.periodsAt(now) {
		a.Requests += uint64(p.requests)
		a.Published += uint64(p.published)
		a.Sent += uint64(p.sent)
	}
	return a
}

// see notes that the user is active. It reports whether that changes its place among the idle ones.
func (r *Row) see(over Transport, now second) (moves bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	before := r.lastSeen
	r.lastSeen = r.advance(now)
	r.transports |= 1 << over
	return r.lastSeen != before && r.connections == 0
}

func (r *Row) id() ID { return ID{r.kind, r.name} }
