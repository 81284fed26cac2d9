package simulation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/protocol"
)

const (
	removalTopics = 4 // of each kind at a time
	briefAge      = 30 * time.Second
)

// trackedEvent is an acknowledged event, and what has become of it.
type trackedEvent struct {
	eventAt
	serial                    int
	sent, stored              time.Time
	erased, deleted, replaced bool
	reserved                  bool // for [removalWaits], so that no random change erases it
}

func (e *trackedEvent) isRemoved() bool { return e.erased || e.deleted }

func (e *trackedEvent) event() protocol.Event {
	return protocol.Event{Topic: e.topic, ID: e.id(), Type: e.marker(), Data: []byte(e.marker()), Headers: []protocol.Header{{Name: "note", Value: e.marker()}}}
}

// marker is the event's payload, type and header.
func (e *trackedEvent) marker() string { return fmt.Sprintf("marker-%d-", e.serial) }
func (e *trackedEvent) id() string     { return fmt.Sprintf("id-%d-", e.serial) }

// fate says whether a read must have the event, and whether it may.
func (e *trackedEvent) fate(began time.Time) (must, may bool) {
	switch {
	case e.deleted || e.replaced:
		return false, false
	case strings.HasPrefix(e.topic, "brief."):
		return time.Since(e.sent) < briefAge, began.Sub(e.stored) < briefAge+edgeForgets
	}
	return true, true
}

// removalModel changes events one at a time, each until the change is acknowledged. Topics below chat keep their events,
// those below meter the latest one, and those below brief the recent ones. After its bound, no read, delivery, backup or
// file may have what was erased or deleted, not even as a dead letter or a retry. Everything else must be exact on every node.
type removalModel struct {
	*archive
	choice      *rand.Rand // of the changes, which run beside faults
	tracked     []*trackedEvent
	firstChat   int // those with lower numbers are deleted
	lastErasure time.Time
	cursors     []string // of chat.*, at earlier moments
	recipients  removalRecipients
}

func newRemovalModel(a *archive, choice *rand.Rand) *removalModel {
	a.putPolicy(protocol.Policy{Pattern: "meter.*", MaxEvents: 1})
	a.putPolicy(protocol.Policy{Pattern: "brief.*", MaxAge: briefAge.String()})
	return &removalModel{archive: a, choice: choice}
}

func (m *removalModel) chat() string {
	return fmt.Sprint("chat.", m.firstChat+m.choice.IntN(removalTopics))
}

// change makes a few changes of each kind. The deletion is first, since a late attempt to publish would undo it.
func (m *removalModel) change() {
	if m.choice.IntN(2) == 0 {
		m.deleteChat()
	}
	for range 12 {
		n := m.choice.IntN(removalTopics)
		m.publish(oneOf(m.choice, m.chat(), m.chat(), fmt.Sprint("meter.", n), fmt.Sprint("brief.", n)))
		back := m.choice.IntN(min(len(m.tracked), oneOf(m.choice, 3, 100)))
		if e := m.tracked[len(m.tracked)-1-back]; !e.deleted && !e.reserved && m.choice.IntN(3) == 0 {
			m.erase(e)
		}
		time.Sleep(time.Duration(m.choice.IntN(800)) * time.Millisecond)
	}
}

// insist repeats a call at any node until it succeeds.
func (m *removalModel) insist(what string, call func(context.Context, *broker.Broker) error) {
	var err error
	for began := time.Now(); time.Since(began) < 2*time.Minute; time.Sleep(100 * time.Millisecond) {
		n := m.node(m.choice.IntN(len(m.machines)))
		if n == nil {
			continue
		}
		ctx, cancel := context.WithTimeout(m.Context(), 2*time.Second)
		err = call(ctx, n.Broker)
		cancel()
		if err == nil {
			return
		}
		if slices.Contains([]protocol.Code{protocol.BadRequest, protocol.NoSuchTopic, protocol.EventsGone}, protocol.CodeOf(err)) {
			break
		}
	}
	m.wrong(fmt.Errorf("%s: %v", what, err))
}

func (m *removalModel) publish(topic string) *trackedEvent {
	e := &trackedEvent{eventAt: eventAt{topic: topic}, serial: len(m.tracked), sent: time.Now()}
	m.insist("publish "+e.marker(), func(ctx context.Context, b *broker.Broker) error {
		r, err := b.Publish(ctx, &protocol.Publish{Event: e.event()})
		e.eventAt, e.stored = eventAt{topic, r.Epoch, r.Offset}, time.Now()
		return err
	})
	for _, earlier := range m.tracked {
		earlier.replaced = earlier.replaced || earlier.topic == topic && strings.HasPrefix(topic, "meter.")
	}
	m.tracked = append(m.tracked, e)
	return e
}

// erase erases an event, and then repeats its publish as a client would that has missed the response.
func (m *removalModel) erase(e *trackedEvent) {
	m.eraseOnly(e)
	forgotten := false
	m.insist("repeat "+e.marker(), func(ctx context.Context, b *broker.Broker) error {
		_, err := b.Publish(ctx, &protocol.Publish{Event: e.event(), IfMatch: new(uint64)}) // which keeps it from being stored again
		forgotten = protocol.CodeOf(err) == protocol.OffsetMismatch
		if forgotten {
			return nil
		}
		return err
	})
	if forgotten { // it is no duplicate after the deduplication window
		m.eraseOnly(e)
	}
}

func (m *removalModel) eraseOnly(e *trackedEvent) {
	m.insist("erase "+e.marker(), func(ctx context.Context, b *broker.Broker) error {
		return b.EraseEvents(ctx, e.topic, e.epoch, []uint64{e.offset})
	})
	m.Note("%s is erased at %v", e.marker(), e.eventAt)
	e.erased, m.lastErasure = true, time.Now()
}

func (m *removalModel) deleteChat() {
	m.firstChat++
	m.deleteTopic(fmt.Sprint("chat.", m.firstChat-1))
}

func (m *removalModel) deleteTopic(topic string) {
	m.insist("delete "+topic, func(ctx context.Context, b *broker.Broker) error {
		err := b.DeleteTopic(ctx, topic)
		if protocol.CodeOf(err) == protocol.NoSuchTopic {
			return nil
		}
		return err
	})
	m.Note("%s is deleted", topic)
	for _, e := range m.tracked {
		e.deleted = e.deleted || e.topic == topic
	}
}
