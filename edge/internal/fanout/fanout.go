package fanout

import (
	"context"
	"hash/maphash"

	"github.com/pushd/pushd/edge/internal/loop"
	"github.com/pushd/pushd/edge/internal/metrics"
)

// Fanout delivers events to the subscriptions of one loop, a bounded number per turn.
type Fanout struct {
	loop    *loop.Loop
	source  Source
	metrics *metrics.Counters
	running context.Context // canceled when the server stops
	noWait  context.Context // always canceled: for calls that must not wait
	shared  map[key]*sharedReader
	seed    maphash.Seed // for hash

	small fifo[*sharedReader] // have events for few subscriptions
	bulk  fifo[*sharedReader] // have events for many subscriptions
	own   fifo[*ownReader]    // may have events for one subscription

	pages   pagePacer
	tallies []tally
	bufs    [][]byte // the buffers of one write
	items   []byte   // encoded events of an own reader
	ends    []int    // where each of them ends
}

// New returns the fan-out of a loop. Its jobs stop waiting when running is canceled.
func New(running context.Context, l *loop.Loop, source Source, m *metrics.Counters) *Fanout {
	noWait, cancel := context.WithCancel(context.Background())
	cancel()
	return &Fanout{loop: l, source: source, metrics: m, running: running, noWait: noWait, shared: map[key]*sharedReader{}, seed: maphash.MakeSeed()}
}

// Turn sends a bounded number of events and reports whether more are waiting. Shared
// readers with few subscriptions come first, so that they do not wait for those with many.
func (f *Fanout) Turn() (more bool) {
	left := visitsPerTurn
	for n := f.small.len(); n > 0 && left > 0; n-- {
		left -= f.small.pop().turn(left)
	}
	if f.bulk.len() > 0 {
		f.bulk.pop().turn(visitsPerTurn)
	}
	for range min(f.own.len(), readsPerTurn) {
		r := f.own.pop()
		r.queued = false
		if r.Active() {
			f.loop.Guard(r.conn().ID(), r.advance)
		}
	}
	f.pages.turn()
	for i := range f.tallies {
		if t := &f.tallies[i]; t.count > 0 {
			t.total.Add(t.count)
			t.count = 0
		}
	}
	return f.small.len()+f.bulk.len()+f.own.len()+f.pages.waiting.len() > 0
}

// hash returns a hash of a cursor. Equal hashes are taken for equal cursors.
func (f *Fanout) hash(cursor string) uint32 { return uint32(maphash.String(f.seed, cursor)) }
