package oracle

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
)

// Page is the response to a poll.
type Page struct {
	Node     string
	Began    time.Time // before the request was sent
	Ended    time.Time // after the response was read
	Items    []Item
	Cursor   string
	UpToDate bool
}

// Item is an event, whose From and To are its offset, or a gap. A gap of unknown extent has 0 for both.
type Item struct {
	Topic       string
	From, To    uint64
	Gap         bool
	FromUnknown bool   // of a gap
	Cursor      string // of an event
}

// Acks records when events were sent and acknowledged, and when topics were deleted. From these times it decides what
// a client may be shown. Each topic has one publisher, and is not published to after its deletion. The zero value is
// empty.
type Acks struct {
	mu      sync.Mutex // guards what follows
	topics  map[string]*topicTimes
	current map[string]Page // by node, its last page that was up to date
}

type topicTimes struct {
	sent, acked []time.Time // by offset - 1
	deleted     time.Time
}

func (a *Acks) of(topic string) *topicTimes {
	if a.topics == nil {
		a.topics = map[string]*topicTimes{}
	}
	if a.topics[topic] == nil {
		a.topics[topic] = &topicTimes{}
	}
	return a.topics[topic]
}

// Sending notes that a topic's next event is about to be sent, and returns its offset.
func (a *Acks) Sending(topic string, now time.Time) uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	t := a.of(topic)
	t.sent = append(t.sent, now)
	return uint64(len(t.sent))
}

// Acknowledged notes that all events sent to a topic are acknowledged.
func (a *Acks) Acknowledged(topic string, now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for t := a.of(topic); len(t.acked) < len(t.sent); {
		t.acked = append(t.acked, now)
	}
}

// Deleted notes that a topic's deletion is acknowledged.
func (a *Acks) Deleted(topic string, now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.of(topic).deleted = now
}

// AckedBefore returns the last offset that was acknowledged before a time.
func (a *Acks) AckedBefore(topic string, at time.Time) uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	n, _ := slices.BinarySearchFunc(a.of(topic).acked, at, time.Time.Compare)
	return uint64(n)
}

// SentBy returns the last offset that was sent up to a time.
func (a *Acks) SentBy(topic string, at time.Time) uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	n, _ := slices.BinarySearchFunc(a.of(topic).sent, at.Add(1), time.Time.Compare)
	return uint64(n)
}

// ackedAt returns when an offset was acknowledged, or the zero time.
func (a *Acks) ackedAt(topic string, offset uint64) time.Time {
	a.mu.Lock()
	defer a.mu.Unlock()
	if acked := a.of(topic).acked; 0 < offset && offset <= uint64(len(acked)) {
		return acked[offset-1]
	}
	return time.Time{}
}

func (a *Acks) deletedBefore(topic string, at time.Time) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	deleted := a.of(topic).deleted
	return !deleted.IsZero() && deleted.Before(at)
}

func (a *Acks) names() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Sorted(maps.Keys(a.topics))
}

// CheckOnlyNew checks a page of a subscriber without the hist permission.
func (a *Acks) CheckOnlyNew(subscribed time.Time, p Page) error {
	for _, it := range p.Items {
		if old := a.AckedBefore(it.Topic, subscribed); !it.Gap && it.To <= old {
			return fmt.Errorf("%s gave offset %d of %s to a subscriber without hist, which subscribed %v after its acknowledgement, when offset %d was the last acknowledged",
				p.Node, it.To, it.Topic, subscribed.Sub(a.ackedAt(it.Topic, it.To)), old)
		}
	}
	return nil
}

// CheckLast checks the response to after=-1 for topics that keep their last event.
func (a *Acks) CheckLast(topics []string, p Page) error {
	last := map[string]uint64{}
	for _, it := range p.Items {
		last[it.Topic] = it.To
	}
	for _, topic := range topics {
		if want := a.AckedBefore(topic, p.Began); p.UpToDate && last[topic] < want {
			return fmt.Errorf("%s said up_to_date at offset %d of %s, but offset %d was acknowledged before the request", p.Node, last[topic], topic, want)
		}
	}
	return nil
}

// CheckDeleted checks the response to after=earliest. A node that is cut off may not know of a deletion, and then says
// that it is not up to date. But once it has been up to date after the deletion, it never shows the topic again.
func (a *Acks) CheckDeleted(p Page) error {
	a.mu.Lock()
	if a.current == nil {
		a.current = map[string]Page{}
	}
	var known time.Time // the node has shown that it has every deletion before it
	if earlier := a.current[p.Node]; p.UpToDate {
		known, a.current[p.Node] = p.Began, p
	} else if earlier.Ended.Before(p.Began) {
		known = earlier.Began
	}
	a.mu.Unlock()
	for _, it := range p.Items {
		if !it.Gap && a.deletedBefore(it.Topic, known) {
			return fmt.Errorf("%s served offset %d of the deleted topic %s (up_to_date: %t)", p.Node, it.To, it.Topic, p.UpToDate)
		}
	}
	return nil
}

// CheckBackup checks a backup that succeeded. saved has its offsets by topic, and kept are the topics that keep all
// their events.
func (a *Acks) CheckBackup(node string, began time.Time, kept []string, saved map[string][]uint64) error {
	for _, topic := range kept {
		have, want := slices.Sorted(slices.Values(saved[topic])), a.AckedBefore(topic, began)
		for i := range want {
			if i >= uint64(len(have)) || have[i] != i+1 {
				return fmt.Errorf("a backup through %s succeeded without offset %d of %s; %d were acknowledged before it began", node, i+1, topic, want)
			}
		}
	}
	for topic := range saved {
		if a.deletedBefore(topic, began) {
			return fmt.Errorf("a backup through %s has the deleted topic %s", node, topic)
		}
	}
	return nil
}
