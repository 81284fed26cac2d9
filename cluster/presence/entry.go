package presence

import (
	"context"
	"math"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// Entry has the arguments of [Presence.Enter].
type Entry struct {
	Topics []string
	ID     string // "" only watches
	Info   []byte // at most [protocol.MaxLargeInfoBytes]; nil keeps what another connection of the member has given
	Status []byte // at most [protocol.MaxInfoBytes]; nil keeps the member's status; JSON null clears it
	// StatusSet is when the client set Status, by this node's clock; zero means now.
	StatusSet time.Time
	// Capacity, unless 0, rejects a new member of a topic that has this many, and makes the
	// first lists complete. Simultaneous joins on several nodes can exceed it.
	Capacity int
	Tell     func(*wire.PresenceChange) // gets each later change, and must not block; may be nil
}

// Enter adds a connection of a member to topics. With [Entry.Tell], it returns the present members of each. If a topic
// is full, it joins none and returns a *[protocol.Error].
func (p *Presence) Enter(ctx context.Context, e Entry) ([]*Attendance, []protocol.PresenceList, error) {
	limit := protocol.DefaultPageEvents
	if e.Capacity > 0 {
		limit = math.MaxInt32
		p.settle(ctx, e.Topics...)
	}
	joined, err := e.connect(p)
	if err != nil || e.Tell == nil {
		return joined, nil, err
	}
	if e.Capacity == 0 {
		p.settle(ctx, e.Topics...)
	}
	lists := make([]protocol.PresenceList, len(e.Topics))
	for i, topic := range e.Topics {
		joined[i].watcher, lists[i] = p.watch(topic, limit, e.Tell)
	}
	return joined, lists, nil
}

func (e *Entry) connect(p *Presence) ([]*Attendance, error) {
	defer p.lockInTurn()()
	now := time.Now()
	if e.Capacity > 0 && e.ID != "" {
		for _, topic := range e.Topics {
			a := p.audience(topic, now)
			if _, present := a.find(e.ID); !present && len(a.members) >= e.Capacity {
				return nil, protocol.TooManyReaders.Errorf("%s has %d members, the maximum", protocol.Quote(topic), e.Capacity)
			}
		}
	}
	joined := make([]*Attendance, len(e.Topics))
	for i, topic := range e.Topics {
		joined[i] = &Attendance{presence: p, topic: topic}
		if e.ID != "" {
			joined[i].member, joined[i].connection = p.connect(topic, e, now)
		}
	}
	return joined, nil
}

// lockInTurn locks mu by way of the turnstile.
func (p *Presence) lockInTurn() (unlock func()) {
	p.turnstile.Lock()
	defer p.turnstile.Unlock()
	p.mu.Lock()
	return p.mu.Unlock
}

// Resync requests a change with the first page of members, for a watcher that has dropped
// changes. The changes after it are relative to that page.
func (a *Attendance) Resync() {
	p := a.presence
	p.mu.Lock()
	defer p.mu.Unlock()
	if room := p.audiences[a.topic]; room != nil && a.watcher != nil {
		room.stale = append(room.stale, a.watcher)
		p.touch(room)
	}
}
