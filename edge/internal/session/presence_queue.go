package session

import (
	"slices"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// ErrPresenceOverflow ends a subscription that needs every presence change and has missed some.
var ErrPresenceOverflow error = protocol.Overloaded.Errorf("members changed faster than this connection could receive the changes; subscribe again")

// tell queues a change. If the queue is full, the client gets a new list of the topic instead.
func (a *topicPresence) tell(c *wire.PresenceChange) {
	size := len(c.Object()) // encodes it here, outside the loops
	a.mu.Lock()
	reset := c.Members != nil
	if reset {
		a.drop(c.Topic)
		delete(a.missed, c.Topic)
	}
	switch _, missed := a.missed[c.Topic]; {
	case missed:
	case len(a.queue) >= maxPresenceQueue, a.bytes > maxPresenceBytes, reset && a.complete:
		if a.missed == nil {
			a.missed = map[string]bool{}
		}
		a.missed[c.Topic] = false
		a.drop(c.Topic)
	default:
		a.queue, a.bytes = append(a.queue, c), a.bytes+size
	}
	woken := a.woken
	a.woken = true
	a.mu.Unlock()
	if !woken {
		a.wake()
	}
}

// drop removes a topic's queued changes. The caller holds mu.
func (a *topicPresence) drop(topic string) {
	a.queue = slices.DeleteFunc(a.queue, func(c *wire.PresenceChange) bool {
		if c.Topic == topic {
			a.bytes -= len(c.Object())
		}
		return c.Topic == topic
	})
}

// take appends the changes for one write, and calls wake if more are waiting.
func (a *topicPresence) take(dst []*wire.PresenceChange) ([]*wire.PresenceChange, error) {
	var stale []string
	a.mu.Lock()
	n := 0
	for before := a.bytes; n < min(len(a.queue), presenceWriteChanges) && before-a.bytes < presenceWriteBytes; n++ {
		a.bytes -= len(a.queue[n].Object())
	}
	dst = append(dst, a.queue[:n]...)
	if a.queue = slices.Delete(a.queue, 0, n); len(a.queue) == 0 {
		a.queue = nil
	}
	for topic, requested := range a.missed {
		if !requested {
			stale, a.missed[topic] = append(stale, topic), true
		}
	}
	more := len(a.queue) > 0
	a.woken = more
	a.mu.Unlock()
	if len(stale) > 0 && a.complete {
		return dst, ErrPresenceOverflow
	}
	for _, topic := range stale {
		a.resync(topic)
	}
	if more {
		a.wake()
	}
	return dst, nil
}

// resync requests a new list, which arrives in tell.
func (a *topicPresence) resync(topic string) {
	if one := a.in(topic); one != nil {
		one.Resync()
	}
}
