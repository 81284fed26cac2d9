package wal

import (
	"sync"
	"time"
)

// Stall says how slow the log's disk is. The zero value is a disk that keeps up.
type Stall struct {
	// Sync is how long the last write and sync took, or how long the current one has taken if that is more.
	Sync time.Duration
	// For is the time recently lost to slow syncs. It grows during each, and shrinks as fast while syncs are prompt. So a
	// throttled disk with an occasional prompt sync counts as stalled, and a busy one with an occasional slow sync does not.
	For time.Duration
}

// Slow reports whether the newest sync is slow.
func (s Stall) Slow() bool { return s.Sync > slowSync }

// stallClock times the writer's frames.
type stallClock struct {
	mu      sync.Mutex // guards what follows
	last    Stall      // when the last frame ended
	ended   time.Time
	began   time.Time // of the current frame
	writing bool
}

func (c *stallClock) begin(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.began, c.writing = now, true
}

func (c *stallClock) end(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	next := Stall{Sync: now.Sub(c.began), For: c.lost(now)}
	if c.last.Slow() && !next.Slow() { // only now is it known that this time was not lost
		next.For = max(0, next.For-next.Sync)
	}
	c.last, c.ended, c.writing = next, now, false
}

func (c *stallClock) read(now time.Time) Stall {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := Stall{Sync: c.last.Sync, For: c.lost(now)}
	if c.writing {
		s.Sync = max(s.Sync, now.Sub(c.began))
	}
	return s
}

// lost returns [Stall.For]. c.mu is held.
func (c *stallClock) lost(now time.Time) time.Duration {
	var slow time.Duration
	if c.writing && now.Sub(c.began) > slowSync {
		slow = now.Sub(c.began)
	}
	earlier := c.last.For
	if !c.last.Slow() {
		earlier = max(0, earlier-(now.Sub(c.ended)-slow))
	}
	return min(earlier+slow, maxStall)
}

// Stall returns how slow the disk is now. It never waits for the disk.
func (w *Log) Stall() Stall { return w.stall.read(time.Now()) }
