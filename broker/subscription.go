package broker

import (
	"context"
	"unsafe"

	"github.com/pushd/pushd/broker/internal/subscriber"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// SubscribeOptions are the options of a reader besides topics and start.
type SubscribeOptions struct {
	Default    wire.StartKind // where to begin if the start does not say
	OnGapError bool           // end with the error events_gone at a gap, instead of going on
	Live       bool           // deliver events that are never stored, too
	OnlyNew    bool           // the reader has no right to older events: with a cursor of another cluster it begins at the latest event
	Deletions  bool           // report the deletion of a topic as a gap even if no event is lost; the reader is then never Done
}

// Subscription is one reader. It holds positions in the log, never events. Pull, Arm and Close belong to one goroutine at
// a time. Any goroutine may call a wake function.
type Subscription subscriber.Subscription

// Item is an event or a gap, as a reader gets it.
type Item struct {
	Event  *Record
	Gap    *protocol.Gap
	Cursor string // the reader's cursor after the item; "" for an event that is never stored
}

// Batch is the result of one read.
type Batch struct {
	Items    []Item
	UpToDate bool   // nothing more is there now
	Ended    bool   // and nothing will follow: the reader names only topics, and has passed the end of each
	Cursor   string // after the last item, and after later events that are not for the reader
	Older    *Older // nil unless the batch comes from [Subscription.Before]
}

// Boundary is where a backward page ends.
type Boundary struct {
	Offset uint64 // exclusive; beyond the topic's last offset it means the newest events
	Epoch  uint64 // of Offset; 0: any
}

// Older describes what precedes a backward page.
type Older struct {
	Next     Boundary // of the preceding page
	Retained bool     // there are older events
	Expired  bool     // there were older events, and none of them is retained
}

// batchOf converts a batch without copying its items. The pointer conversion compiles only while the two item types agree.
func batchOf(b subscriber.Batch, err error) (Batch, error) {
	items := unsafe.Slice((*Item)(unsafe.SliceData(b.Items)), len(b.Items))
	batch := Batch{Items: items, UpToDate: b.UpToDate, Ended: b.Ended, Cursor: b.Cursor}
	if o := b.Older; o != nil {
		batch.Older = &Older{Next: Boundary(o.Next), Retained: o.Retained, Expired: o.Expired}
	}
	return batch, err
}

// Subscribe returns a reader of selectors that begins at start. Errors carry [protocol.BadCursor], or [protocol.NoLeader]
// before the node has a catalog.
func (b *Broker) Subscribe(selectors []protocol.Selector, start wire.Start, o SubscribeOptions) (*Subscription, error) {
	s, err := b.hub.Subscribe(selectors, start, subscriber.Options(o))
	return (*Subscription)(s), err
}

// StartCursor returns a text that stands for the reader's cursor until the reader has a position. For a reader that
// begins at the latest event, it is a signed cursor of the present time: a client that comes back with it needs only
// the right to read new events. It is "" if the node can't sign yet, since it has no catalog.
func (b *Broker) StartCursor(selectors []protocol.Selector, start wire.Start) string {
	return b.hub.StartCursor(selectors, start)
}

// CursorSalt returns the key that signs cursors. It is not known until the node has joined its cluster.
func (b *Broker) CursorSalt() (salt wire.Salt, known bool) { return b.hub.CursorSalt() }

func (s *Subscription) inner() *subscriber.Subscription { return (*subscriber.Subscription)(s) }

// Pull returns the events that are there, at most limit stored ones and a page of ephemeral ones. It never waits for
// events or for the network.
func (s *Subscription) Pull(limit int) (Batch, error) { return batchOf(s.inner().Pull(limit)) }

// Poll calls Settle and returns the events that are there, at most limit. If a partition is on other nodes, Pull
// returns only what they have answered already. Poll waits a second for their answers, or until the page is full.
func (s *Subscription) Poll(ctx context.Context, limit int) (Batch, error) {
	return batchOf(s.inner().Poll(ctx, limit))
}

// Next waits until something is there, and returns it.
func (s *Subscription) Next(ctx context.Context, limit int) (Batch, error) {
	return batchOf(s.inner().Next(ctx, limit))
}

// Before returns the newest events before a boundary that pass the filter, oldest first, at most limit. The batch's
// cursor continues at the boundary. The subscription must be to one topic; its position is ignored and does not move.
// Before waits for the disk and for other nodes. Another epoch is the error [protocol.EventsGone].
func (s *Subscription) Before(ctx context.Context, at Boundary, limit int) (Batch, error) {
	return batchOf(s.inner().Before(ctx, subscriber.Boundary(at), limit))
}

// Settle waits, for a second at most, until this node has every event that the reader must not miss: events that this
// node has acknowledged, and events before the reader's cursor. A start that is not a cursor requires everything that
// any node had acknowledged. A poll calls Settle before its first Pull. It does not wait once ctx has ended.
func (s *Subscription) Settle(ctx context.Context) { s.inner().Settle(ctx) }

// Settled does the same as Settle if there is nothing to wait for. It reports whether that is so.
func (s *Subscription) Settled() bool { return s.inner().Settled() }

// Arm registers a function, which is called once when something is there. If something is there already, Arm returns
// false and wake is not called.
func (s *Subscription) Arm(wake func()) (armed bool) { return s.inner().Arm(wake) }

// Wake calls the function of Arm, unless it was called before.
func (s *Subscription) Wake() { s.inner().Wake() }

// Cursor returns the reader's cursor.
func (s *Subscription) Cursor() string { return s.inner().Cursor() }

// Begun reports whether the reader has a position. It has none yet while the leader of a partition that it reads is
// unknown or has not answered.
func (s *Subscription) Begun() bool { return s.inner().Begun() }

// Done reports whether every topic that the reader names is deleted, so that the client need not come back. A reader
// with a pattern is never done.
func (s *Subscription) Done() bool { return s.inner().Done() }

// Recent reports whether this node had everything that was acknowledged in the reader's partitions a second ago. Only
// then may a page say that it is up to date. [Subscription.Poll] checks this itself.
func (s *Subscription) Recent() bool { return s.inner().Recent() }

// Partial reports whether Pull could return the events of some partitions while another node has yet to be asked for those
// of another. [Subscription.Settle] waits for them.
func (s *Subscription) Partial() bool { return s.inner().Partial() }

// Leads reports whether this node has the only replica of every partition that the reader follows. Then it lacks nothing
// that was acknowledged anywhere.
func (s *Subscription) Leads() bool { return s.inner().Leads() }

// Alone reports whether the reader follows one topic that no other reader on this node names.
func (s *Subscription) Alone() bool { return s.inner().Alone() }

// Cached reports whether the next Pull only reads memory. Otherwise it has to wait for the disk.
func (s *Subscription) Cached() bool { return s.inner().Cached() }

// AvoidDisk sets whether Pull and Poll stop at events that are only on disk, with a batch that is not up to date. Events
// can leave memory right after [Subscription.Cached], so a caller that must not block needs both. It belongs to the
// goroutine that pulls.
func (s *Subscription) AvoidDisk(avoid bool) { s.inner().AvoidDisk(avoid) }

// Selectors returns the topics and patterns that the reader follows. The caller must not change them.
func (s *Subscription) Selectors() []protocol.Selector { return s.inner().Selectors() }

// SetFilter makes the subscription skip the events that f does not select. Its cursor still moves past them. Call it
// before the first Pull. The error is [protocol.UpgradePending]. It is a method rather than an option, so that
// subscriptions without a filter need no memory for it.
func (s *Subscription) SetFilter(f *protocol.Filter) error { return s.inner().SetFilter(f) }

// Filter returns the subscription's filter, nil if it has none. exhausted means that it has skipped so many events that
// a poll should return its cursor, even without events.
func (s *Subscription) Filter() (f *protocol.Filter, exhausted bool) { return s.inner().Filter() }

// HasLive reports whether ephemeral events are waiting to be pulled.
func (s *Subscription) HasLive() bool { return s.inner().HasLive() }

// InheritLive lets a new subscription continue the ephemeral events of another, which a cursor cannot do. It gets those
// among unsent, which were pulled from the other, then those that the other has yet to pull, then new ones: each once,
// and only of its own selectors. The other subscription must still be open, and does not change.
func (s *Subscription) InheritLive(from *Subscription, unsent []Item) {
	s.inner().InheritLive(from.inner(), unsafe.Slice((*subscriber.Item)(unsafe.SliceData(unsent)), len(unsent)))
}

// CountMissedLive counts as dropped the ephemeral events that a long poll's response has no room for: unsent ones that
// were pulled, and those still queued. The queue does not change, since other subscribers may share it.
func (s *Subscription) CountMissedLive(unsent int) { s.inner().CountMissedLive(unsent) }

// Close ends the subscription.
func (s *Subscription) Close() { s.inner().Close() }
