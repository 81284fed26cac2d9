package edgetest

import (
	"context"
	"strconv"
	"sync"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// Log is a broker's log in memory. Its cursors are offsets, and a reader reads only its
// first topic. The zero value is empty.
type Log struct {
	Readers []*Reader // all that were opened
	Pulls   int
	OnDisk  bool         // readers report that nothing is cached
	OnPull  func() error // runs before each pull; optional

	events   map[string][]string // by topic
	counting sync.Mutex          // guards Pulls while reads from disk run in parallel
}

// Source returns the function that opens the log's readers, as the interface type R.
func Source[R any](l *Log) func([]protocol.Selector, wire.Start, broker.SubscribeOptions) (R, error) {
	return func(list []protocol.Selector, start wire.Start, o broker.SubscribeOptions) (R, error) {
		r := &Reader{Options: o, log: l, selectors: list, at: len(l.events[list[0].String()])}
		if start.Kind == wire.StartCursor {
			r.at, _ = strconv.Atoi(start.Cursor)
		}
		l.Readers = append(l.Readers, r)
		return any(r).(R), nil
	}
}

// Topics parses valid topic names.
func Topics(names ...string) []protocol.Selector {
	list, err := protocol.ParseSelectors(names)
	if err != nil {
		panic(err)
	}
	return list
}

// Publish stores events and wakes their readers.
func (l *Log) Publish(topic string, texts ...string) {
	if l.events == nil {
		l.events = map[string][]string{}
	}
	l.events[topic] = append(l.events[topic], texts...)
	for _, r := range l.Readers {
		if wake := r.wake; wake != nil && r.selectors[0].String() == topic {
			r.wake = nil
			wake()
		}
	}
}

// Reader reads a [Log], with the methods of [broker.Subscription].
type Reader struct {
	Options broker.SubscribeOptions
	Closed  bool

	log       *Log
	selectors []protocol.Selector
	at        int
	wake      func()
}

func (r *Reader) rest() []string                 { return r.log.events[r.selectors[0].String()][r.at:] }
func (r *Reader) Cursor() string                 { return strconv.Itoa(r.at) }
func (r *Reader) Selectors() []protocol.Selector { return r.selectors }
func (r *Reader) Close()                         { r.wake, r.Closed = nil, true }
func (r *Reader) Cached() bool                   { return !r.log.OnDisk }
func (*Reader) Alone() bool                      { return false }
func (*Reader) Leads() bool                      { return true }
func (*Reader) Begun() bool                      { return true }
func (*Reader) Settle(context.Context)           {}
func (*Reader) Settled() bool                    { return true }
func (*Reader) Done() bool                       { return false }

func (r *Reader) Poll(_ context.Context, limit int) (broker.Batch, error) { return r.Pull(limit) }

func (r *Reader) Arm(wake func()) bool {
	if len(r.rest()) > 0 {
		return false
	}
	r.wake = wake
	return true
}

func (r *Reader) Pull(limit int) (b broker.Batch, err error) {
	r.log.counting.Lock()
	r.log.Pulls++
	r.log.counting.Unlock()
	if r.log.OnPull != nil {
		if err := r.log.OnPull(); err != nil {
			return b, err
		}
	}
	for _, text := range r.rest()[:min(limit, len(r.rest()))] {
		r.at++
		e := &broker.Record{Event: protocol.Event{Topic: "a", ContentType: "text/plain", Data: []byte(text)}}
		b.Items = append(b.Items, broker.Item{Event: e, Cursor: r.Cursor()})
	}
	b.Cursor, b.UpToDate = r.Cursor(), len(r.rest()) == 0
	return b, nil
}
