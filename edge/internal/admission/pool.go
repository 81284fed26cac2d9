package admission

import (
	"container/list"
	"sync"
	"sync/atomic"
)

// Pool limits the bytes of its holders by dropping the oldest. A single holder is never dropped, so that the largest
// valid input always makes progress.
type Pool struct {
	Limit   func() int // in bytes; it may change
	Dropped atomic.Uint64

	mu    sync.Mutex // guards what follows, and the holds
	used  int
	holds list.List // of *Hold, the oldest first
}

// Hold is a share of a [Pool].
type Hold struct {
	pool  *Pool
	drop  func()
	at    *list.Element // nil once it is released or dropped
	bytes int
}

// Hold adds an empty share. The pool calls drop at most once, on any goroutine, so it must not block.
func (p *Pool) Hold(drop func()) *Hold {
	h := &Hold{pool: p, drop: drop}
	p.mu.Lock()
	defer p.mu.Unlock()
	h.at = p.holds.PushBack(h)
	return h
}

// Resize sets the size of the share, which may drop any holder, including this one.
func (h *Hold) Resize(bytes int) {
	for _, old := range h.resize(bytes, h.pool.Limit()) {
		h.pool.Dropped.Add(1)
		old.drop()
	}
}

func (h *Hold) resize(bytes, limit int) (dropped []*Hold) {
	p := h.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if h.at == nil {
		return nil
	}
	p.used += bytes - h.bytes
	h.bytes = bytes
	for p.used > limit && p.holds.Len() > 1 {
		oldest := p.holds.Front().Value.(*Hold)
		oldest.remove()
		dropped = append(dropped, oldest)
	}
	return dropped
}

// Release returns the share. It may be repeated, and h may be nil.
func (h *Hold) Release() {
	if h != nil {
		h.pool.mu.Lock()
		defer h.pool.mu.Unlock()
		h.remove()
	}
}

func (h *Hold) remove() {
	if h.at != nil {
		h.pool.holds.Remove(h.at)
		h.pool.used -= h.bytes
		h.at = nil
	}
}
