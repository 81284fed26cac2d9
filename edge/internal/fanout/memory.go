package fanout

import (
	"slices"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/edge/internal/loop"
)

// Estimates of live memory, in bytes.
const (
	parkedReaderBytes = 400  // a reader of one topic
	readerBytes       = 1200 // any other reader
	selectorBytes     = 200  // each of its topics, besides the name
	itemBytes         = 200  // an encoded event, besides its payload, headers and cursor
)

// Cost estimates the memory of a reader.
func (r Read) Cost() int {
	if len(r.Selectors) == 1 && !r.Selectors[0].Pattern() && r.Filter == nil {
		return parkedReaderBytes + len(r.Selectors[0].String())
	}
	n := readerBytes + 4*len(r.Filter.String())
	for _, s := range r.Selectors {
		n += selectorBytes + 2*len(s.String()) // the sharing key repeats the name
		if s.Pattern() {
			n += broker.PatternCost(s.String())
		}
	}
	return n
}

// Size estimates the memory of items.
func Size(items ...broker.Item) (n int) {
	for _, item := range items {
		n += itemBytes + len(item.Cursor) // kilobytes, with many topics
		if e := item.Event; e != nil {
			n += len(e.Data)
			for _, h := range e.Headers {
				n += len(h.Name) + len(h.Value)
			}
		}
	}
	return n
}

// Fit shortens a page to [loop.Allowance] while memory is tight, or returns an error if
// that leaves nothing. Any goroutine may call it.
func Fit(m *loop.Memory, b broker.Batch) (broker.Batch, error) {
	if m.Pressure() < loop.Tight || Size(b.Items...) <= loop.Allowance {
		return b, nil
	}
	events, room, stored := 0, loop.Allowance, false
	for _, item := range b.Items {
		if room -= Size(item); room >= 0 && item.Event != nil {
			events, stored = events+1, stored || item.Cursor != ""
		}
	}
	if !stored || b.Older != nil { // no cursor to continue from
		return broker.Batch{}, m.Reject("this page")
	}
	b = cutBatch(b, events, "")
	b.Items = slices.Clone(b.Items) // releases the other events
	return b, nil
}

func (f *Fanout) memory() *loop.Memory { return f.loop.Budget.Node }

// mustWait reports whether a subscription's next item is too large to risk in a backlog.
func (f *Fanout) mustWait(next broker.Item) bool {
	return f.memory().Pressure() >= loop.Tight && Size(next) > loop.Allowance
}

// awaitMemory suspends the reader. It reads its items again later.
func (o *ownReader) awaitMemory() {
	o.hold(0)
	o.waiting = true
	o.fanout().loop.AwaitMemory(o)
}

// MemoryAvailable implements [loop.Waiter].
func (o *ownReader) MemoryAvailable() {
	o.waiting = false
	o.queue()
}

// visitWithinBudget moves a subscription to its own reader, which can wait for memory, if
// the chunks are costly. Many subscriptions share that cost, so they are moved last.
func (r *sharedReader) visitWithinBudget(s *Subscription, c *loop.Conn) {
	level := loop.Tight
	if len(r.subscriptions) > smallShared {
		level = loop.Full
	}
	if r.bytes <= loop.Allowance || r.fanout.memory().Pressure() < level || s.seq == r.nextSeq() || s.Sink.Pager() != nil {
		r.visit(s, c)
		return
	}
	r.handOver(s, &catchUp{cursor: r.cursorAt(s.seq)}, r.ephemeralFrom(s.seq))
	s.own.queue()
}

// chargeKept sets the charge for the chunks that are kept for stalled subscriptions.
func (r *sharedReader) chargeKept() {
	kept := 0
	if len(r.chunks) > 0 {
		kept = 2 * r.bytes // with one encoding
	}
	r.fanout.loop.Budget.Add(loop.ReadAhead, kept-r.kept)
	r.kept = kept
}

// Size estimates the memory of the first batch.
func (o *Opened) Size() int { return Size(o.first.Items...) }
