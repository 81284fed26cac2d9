package loop

import (
	"math"
	"sync/atomic"

	"github.com/pushd/pushd/edge/internal/admission"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/heap"
)

// Pressure says how much of a node's [Memory] is in use. Each level adds a measure, so that
// the costliest clients are affected first.
type Pressure uint8

// The levels, in ascending order.
const (
	Relaxed  Pressure = iota
	Half              // above 1/2: no read-ahead, and no more subscriptions for clients that have many
	Shedding          // above 3/4: stalled connections that hold more than [Allowance] are closed
	Tight             // above 7/8: pages shrink, large events wait, large messages are rejected
	Full              // above the limit: new reads are rejected
)

// Memory is the budget for everything that a node holds on behalf of clients. Its methods
// are safe for concurrent use.
type Memory struct {
	// Unverified limits the part of the budget that is unfinished input of unknown senders.
	Unverified admission.Pool

	configured int64                            // bytes; 0: half of the Go runtime's memory limit
	room       func() (bytes int64, tight bool) // may be nil
	tight      atomic.Bool                      // as room last said
	limit      atomic.Int64
	used       atomic.Int64
	conns      atomic.Int64 // the part of used that AddConnection has charged
	responses  atomic.Int64 // the part of used that GrowResponse has charged
	bodies     atomic.Int64 // bytes that Receive has counted
	reached    atomic.Uint64

	gauge  atomic.Pointer[func() int64] // see Include
	gauged atomic.Int64                 // its value in used
}

// Include sets a function that returns the bytes held for clients outside the edge. It is
// called at each tick.
func (m *Memory) Include(gauge func() int64) { m.gauge.Store(&gauge) }

// Add charges n bytes, or refunds them if n is negative.
func (m *Memory) Add(n int) {
	if n != 0 {
		m.used.Add(int64(n))
	}
}

// AddConnection is Add for what an idle connection takes.
func (m *Memory) AddConnection(n int) {
	if n != 0 {
		m.conns.Add(int64(n))
		m.used.Add(int64(n))
	}
}

// Pressure returns the current level.
func (m *Memory) Pressure() Pressure {
	switch used, limit := m.used.Load(), m.limit.Load(); {
	case limit == 0, used <= limit/2:
		return Relaxed
	case used <= limit/4*3:
		return Half
	case used <= limit/8*7:
		return Shedding
	case used <= limit:
		return Tight
	}
	return Full
}

// Overdrawn reports whether the work that a [Full] node still accepts has taken it far beyond the limit. Connections do
// not count, because no refusal of a request would free them.
func (m *Memory) Overdrawn() bool {
	limit := m.limit.Load()
	return limit > 0 && m.used.Load()-m.conns.Load() > limit+limit/overdraftShare
}

// Usage returns the bytes in use and the limit, which is 0 if there is none.
func (m *Memory) Usage() (used, limit int64) {
	m.refresh()
	return m.used.Load(), m.limit.Load()
}

// Share returns one of so many parts of the limit, but no more than ceiling.
func (m *Memory) Share(parts, ceiling int) int {
	if limit := m.limit.Load(); limit > 0 {
		return int(min(limit/int64(parts), int64(ceiling)))
	}
	return ceiling
}

// Reached returns how often a client was rejected, delayed or closed.
func (m *Memory) Reached() uint64 { return m.reached.Load() }

// CountRejection counts a rejection that has no error.
func (m *Memory) CountRejection() { m.reached.Add(1) }

// Reject counts a rejection and returns its error, whose detail fits into a close frame.
func (m *Memory) Reject(what string) *protocol.Error {
	m.reached.Add(1)
	return protocol.Overloaded.Errorf("no memory for %s (--max-client-memory is %d bytes); retry later", what, m.limit.Load())
}

// refresh follows the gauge and the runtime's limit, which changes when a container is resized.
func (m *Memory) refresh() {
	if gauge := m.gauge.Load(); gauge != nil {
		n := (*gauge)()
		m.used.Add(n - m.gauged.Swap(n))
	}
	limit := m.configured
	if limit == 0 {
		if goLimit := heap.Limit(); goLimit < math.MaxInt64 {
			limit = int64(goLimit / 2)
		}
	}
	if m.room != nil {
		room, tight := m.room()
		m.tight.Store(tight)
		if m.configured == 0 {
			limit = max(limit/4, min(limit, room))
		}
	}
	m.limit.Store(limit)
}

// Grow charges n more bytes of a request body that then has a size. The charge stands even
// after an error, which means that the request must be rejected.
func (m *Memory) Grow(n, size int) error {
	if m.Add(n); size > Allowance && (m.Pressure() >= Tight || m.tight.Load() && readHeapUse().isBeyondLimit()) {
		return m.Reject("this request body")
	}
	return nil
}

// GrowResponse charges a handler's response as it grows from one size to another. It returns an error for a large one
// while the responses of other handlers contribute to a shortage. The charge stands even then.
func (m *Memory) GrowResponse(from, to int) error {
	m.Add(to - from)
	others := m.responses.Add(int64(to-from)) - int64(to)
	if to > Allowance && m.Pressure() == Full && others > m.limit.Load()/responseShare {
		return m.Reject("this response")
	}
	return nil
}

// RefundResponse ends the charge of a response.
func (m *Memory) RefundResponse(size int) {
	m.Add(-size)
	m.responses.Add(-int64(size))
}
