package delivery

import (
	"strconv"
	"strings"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/internal/copies"
	"github.com/pushd/pushd/broker/internal/registration"
	"github.com/pushd/pushd/broker/internal/sender"
	"github.com/pushd/pushd/protocol"
)

// deadPrefix begins the names of the headers that a dead letter adds to its event.
const deadPrefix = "pushd-dead-"

// deadOwnerOf returns the endpoint whose dead letters a topic holds, nil if there is none. d.mu is held.
func (d *Dispatcher) deadOwnerOf(topic string) *endpoint {
	if id, ok := strings.CutPrefix(topic, deadTopic); ok {
		return d.endpoints[id]
	}
	if name, ok := strings.CutPrefix(topic, protocol.ConsumerDeadPrefix); ok {
		if w := d.node.Catalog().Consumer(name); w != nil {
			return d.endpoints[w.ID]
		}
	}
	return nil
}

// letterOf returns the dead letter of a record that the batch's reader has read. Its id is the webhook-id, so that a
// retry is deduplicated. If the event has a previous dead letter, given by its offset, the id also names the series of
// attempts that has failed now.
func (b *deadLetters) letterOf(stored *broker.Record, previous uint64) protocol.Event {
	failed := b.reader.original(stored)
	e := failed.Event
	list := []protocol.Header{
		{Name: deadPrefix + "epoch", Value: strconv.FormatUint(e.Epoch, 10)},
		{Name: deadPrefix + "event-id", Value: e.ID},
		{Name: deadPrefix + "event-time", Value: time.Unix(0, e.Time).UTC().Format(time.RFC3339Nano)},
		{Name: deadPrefix + "offset", Value: strconv.FormatUint(e.Offset, 10)},
		{Name: deadPrefix + "reason", Value: b.reason},
		{Name: deadPrefix + "time", Value: b.at.UTC().Format(time.RFC3339Nano)},
		{Name: deadPrefix + "topic", Value: e.Topic},
	}
	list = append(list, viaHeaders(failed)...)
	list = append(list, copies.RootHeaders(&stored.Event, copies.Ref{Topic: e.Topic, Epoch: e.Epoch, Offset: e.Offset})...)
	e.Topic, e.ID = registration.DeadTopic(b.to.hook), b.reader.messageID(stored)
	if previous != 0 {
		e.ID += "." + b.series
		list = append(list, protocol.Header{Name: deadPrefix + "previous", Value: strconv.FormatUint(previous, 10)})
	}
	list = append(list, protocol.Header{Name: deadPrefix + "error", Value: oneLine(b.errorOf(stored), protocol.MaxNackErrorBytes)})
	own := e.Headers
	if reportsFailures(failed.Topic) { // the letter describes only the latest failure
		own = ownHeaders(own)
	}
	e.Headers = withOwnHeaders(list, own)
	return e
}

func deadHeader(letter *broker.Record, name string) string {
	for _, h := range letter.Headers {
		if rest, ok := strings.CutPrefix(h.Name, deadPrefix); ok && rest == name {
			return h.Value
		}
	}
	return ""
}

// deadNumber returns 0 if the header is missing.
func deadNumber(letter *broker.Record, name string) uint64 {
	n, _ := strconv.ParseUint(deadHeader(letter, name), 10, 64)
	return n
}

// original returns the event to deliver for a record that the reader has read: the record itself, except in a
// redelivery. Old dead letters lack the event's epoch and time. It needs no lock.
func (n *reader) original(stored *broker.Record) *broker.Record {
	if n.redelivery == nil {
		return stored
	}
	e := stored.Event
	e.Topic, e.ID, e.Headers = deadHeader(stored, "topic"), deadHeader(stored, "event-id"), ownHeaders(e.Headers)
	e.Offset, e.Epoch, e.End = deadNumber(stored, "offset"), deadNumber(stored, "epoch"), e.Type == protocol.EndType
	if at, err := time.Parse(time.RFC3339Nano, deadHeader(stored, "event-time")); err == nil {
		e.Time = at.UnixNano()
	}
	return &broker.Record{Event: e, Position: stored.Position}
}

// messageID returns the webhook-id of a record that the reader has read. It needs no lock.
func (n *reader) messageID(stored *broker.Record) string {
	if n.redelivery == nil {
		return sender.MessageID(&stored.Event)
	}
	return messageIDOfLetter(stored)
}

// messageIDOfLetter returns the webhook-id of a dead letter's event.
func messageIDOfLetter(letter *broker.Record) string {
	id, _, _ := strings.Cut(letter.ID, ".")
	return id
}
