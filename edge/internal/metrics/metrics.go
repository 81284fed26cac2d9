// Package metrics holds the counters and the list of rejections that the layers of the edge share.
package metrics

import (
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/pushd/pushd/edge/limits"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// Counters count what clients do. The zero value is ready, and safe for concurrent use.
type Counters struct {
	Accepted         atomic.Uint64 // connections
	ToHTTP           atomic.Uint64 // connections passed to net/http
	FailedHandshakes atomic.Uint64
	Floods           atomic.Uint64 // HTTP/2 connections that were ended for excessive frames
	ExcessStreams    atomic.Uint64 // HTTP/2 requests that were refused because their connection had too many
	Stalled          atomic.Uint64 // times that a subscriber's socket was full
	Published        atomic.Uint64 // events
	SharedReaders    atomic.Int64  // currently open
	Reached          limits.Reached

	Delivered Labeled // events and gaps, by encoding
	Gaps      Labeled // by reason
	Closes    Labeled // see Closed
	Refusals  Labeled // see Refused

	Rejections Rejections
}

// Closed counts a WebSocket close code that the node sends.
func (m *Counters) Closed(code wire.CloseCode) {
	switch {
	case code == 0:
		code = 1005 // a frame without a code (RFC 6455 §7.1.5)
	case code >= 4000:
		code = 4000 // clients choose these codes, so they share a label
	}
	m.Closes.With(strconv.Itoa(int(code))).Add(1)
}

// Refused counts a rejected request or command.
func (m *Counters) Refused(code protocol.Code) { m.Refusals.With(string(code)).Add(1) }

// Labeled is a set of counters that are created on first use.
type Labeled struct {
	mu       sync.Mutex // guards counters
	counters map[string]*atomic.Uint64
}

// With returns the counter of a label. Hot paths keep the result.
func (l *Labeled) With(label string) *atomic.Uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.counters == nil {
		l.counters = map[string]*atomic.Uint64{}
	}
	if l.counters[label] == nil {
		l.counters[label] = new(atomic.Uint64)
	}
	return l.counters[label]
}

// Values returns all counts. The given labels are included even if they are unused.
func (l *Labeled) Values(always ...string) map[string]uint64 {
	values := map[string]uint64{}
	for _, label := range always {
		values[label] = 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for label, n := range l.counters {
		values[label] = n.Load()
	}
	return values
}
