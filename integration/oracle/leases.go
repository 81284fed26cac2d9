package oracle

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

// Call is the span of a request. The server acted at some moment within it, or later if the outcome is unknown.
type Call struct {
	Node         string
	Began, Ended time.Time
}

// Verb is what a worker asks for with a receipt.
type Verb string

const (
	Ack     Verb = "ack"
	Nack    Verb = "nack"
	Bury    Verb = "nack as dead"
	Release Verb = "release" // a nack that counts no attempt
	Extend  Verb = "extend"
)

// Settlement is one request with a receipt. Its outcome is Stored, Refused for lease_lost, or Unknown.
type Settlement struct {
	Call
	Verb    Verb
	Delay   time.Duration // of a nack
	Outcome Outcome
}

// Lease is an event as a pull returned it. An extension asks for the same duration again.
type Lease struct {
	Call
	Topic    string
	Offset   uint64
	Attempt  int
	Duration time.Duration
	Copy     bool // from a parallel replay, so its acknowledgement does not finish the event for the consumer itself

	settlements []Settlement
}

// Leases records what the workers of one consumer saw. The consumer starts at the first event of its topics.
// Leases whose response was lost are not recorded, so every rule holds with any number of them in between.
type Leases struct {
	Ordered     bool
	Lossy       bool // retention removes events, which ends their leases
	Replayed    bool // replays bring events back and end leases, so the only rule is that every event is finished
	MaxAttempts int
	Slack       time.Duration // by which the clocks of nodes may differ

	mu     sync.Mutex // guards what follows, and the settlements of leases
	topics map[string]map[uint64]*delivery
}

// delivery is the history of one event.
type delivery struct {
	leases     []*Lease
	dead, lost bool // it has a dead letter; it was in a gap
}

func (l *Leases) of(topic string, offset uint64) *delivery {
	if l.topics == nil {
		l.topics = map[string]map[uint64]*delivery{}
	}
	if l.topics[topic] == nil {
		l.topics[topic] = map[uint64]*delivery{}
	}
	if l.topics[topic][offset] == nil {
		l.topics[topic][offset] = &delivery{}
	}
	return l.topics[topic][offset]
}

// Granted records a lease.
func (l *Leases) Granted(lease *Lease) {
	l.mu.Lock()
	defer l.mu.Unlock()
	d := l.of(lease.Topic, lease.Offset)
	d.leases = append(d.leases, lease)
}

// Settled records a request with the receipt of a lease.
func (l *Leases) Settled(lease *Lease, s Settlement) {
	l.mu.Lock()
	defer l.mu.Unlock()
	lease.settlements = append(lease.settlements, s)
}

// DeadLetter records that an event has a dead letter.
func (l *Leases) DeadLetter(topic string, offset uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.of(topic, offset).dead = true
}

// Gap records that a pull reported events as removed.
func (l *Leases) Gap(topic string, from, to uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.Replayed {
		return nil // a replay holds nothing back; [Leases.Unfinished] finds a gap that covered more
	}
	if !l.Lossy {
		return fmt.Errorf("a pull reported offsets %d to %d of %s as removed, but retention keeps them", from, to, topic)
	}
	for offset := from; offset <= to && to > 0; offset++ {
		l.of(topic, offset).lost = true
	}
	return nil
}

// Unfinished returns an error for the first event of a topic, up to an offset, that is neither acknowledged nor
// dead-lettered nor in a gap. Only an acknowledgement with an unknown outcome gets the benefit of the doubt.
func (l *Leases) Unfinished(topic string, last uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for offset := uint64(1); offset <= last; offset++ {
		d := l.of(topic, offset)
		if !d.dead && !d.lost && !slices.ContainsFunc(d.leases, (*Lease).mayBeAcked) {
			return fmt.Errorf("offset %d of %s was neither acknowledged nor dead-lettered:%s", offset, topic, d)
		}
	}
	return nil
}

// Check returns the first violation of each topic, once the workers have stopped and all dead letters are recorded.
func (l *Leases) Check() (wrong []error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.Replayed {
		return nil
	}
	for _, topic := range slices.Sorted(maps.Keys(l.topics)) {
		if err := l.checkTopic(topic); err != nil {
			wrong = append(wrong, err)
		}
	}
	return wrong
}

func (l *Leases) checkTopic(topic string) (first error) {
	events := l.topics[topic]
	var next *Lease // the earliest lease of any later event
	for offset := slices.Max(slices.Collect(maps.Keys(events))); offset > 0; offset-- {
		d := l.of(topic, offset)
		slices.SortStableFunc(d.leases, func(a, b *Lease) int { return cmp.Or(a.Attempt-b.Attempt, a.Ended.Compare(b.Ended)) })
		if what := l.violation(d); what != "" {
			first = fmt.Errorf("offset %d of %s %s:%s", offset, topic, what, d)
		} else if l.Ordered && next != nil && !l.finishedBefore(d, next) {
			first = fmt.Errorf("offset %d of %s was leased out of order, before offset %d was finished:%s\nand then:%s", next.Offset, topic, offset, d, next)
		}
		for _, lease := range d.leases {
			if next == nil || lease.Ended.Before(next.Ended) {
				next = lease
			}
		}
	}
	return first
}

// String lists the requests about an event.
func (d *delivery) String() string {
	var b strings.Builder
	for _, lease := range d.leases {
		b.WriteString(lease.String())
	}
	if d.dead {
		b.WriteString("\n  it has a dead letter")
	}
	return b.String()
}

// String lists the pull and the requests with its receipt.
func (a *Lease) String() string {
	span := func(c Call) string {
		const clock = "15:04:05.000"
		return fmt.Sprintf("\n  %s to %s at %s: ", c.Began.UTC().Format(clock), c.Ended.UTC().Format(clock), c.Node)
	}
	var text strings.Builder
	text.WriteString(span(a.Call) + fmt.Sprintf("attempt %d is leased for %v", a.Attempt, a.Duration))
	for _, s := range a.settlements {
		text.WriteString(span(s.Call) + fmt.Sprintf("%s of attempt %d: %s", s.Verb, a.Attempt, map[Outcome]string{Stored: "ok", Refused: "lease_lost", Unknown: "unknown"}[s.Outcome]))
	}
	return text.String()
}
