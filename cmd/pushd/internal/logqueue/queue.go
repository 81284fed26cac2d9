package logqueue

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// Format returns a handler that writes each record from a level up as one line.
type Format func(w io.Writer, level slog.Leveler) slog.Handler

// Queue is a writer that never waits and never fails.
type Queue struct {
	out    io.Writer
	format Format

	dropped atomic.Uint64 // lines, since New
	wake    chan struct{} // capacity 1: there are lines, or the queue is closed
	wrote   chan struct{} // capacity 1: a write has returned
	done    chan struct{} // closed when the goroutine has ended

	mu     sync.Mutex // guards what follows
	lines  [][]byte
	size   int // of lines, in bytes
	closed bool
}

// New starts a queue in front of out.
func New(out io.Writer, format Format) *Queue {
	q := &Queue{out: out, format: format, wake: make(chan struct{}, 1), wrote: make(chan struct{}, 1), done: make(chan struct{})}
	go q.run()
	return q
}

// Write queues one line.
func (q *Queue) Write(line []byte) (int, error) {
	q.add(bytes.Clone(line))
	signal(q.wake)
	return len(line), nil
}

// Close waits until the queued lines are written, as long as the reader keeps taking them. A write cannot be
// interrupted, so the goroutine may outlive a Close that gave up.
func (q *Queue) Close() {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	signal(q.wake)
	limit := time.After(closeLimit)
	for {
		select {
		case <-q.wrote:
			continue
		case <-q.done:
		case <-time.After(closePatience):
		case <-limit:
		}
		return
	}
}

func (q *Queue) add(line []byte) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.lines) > 0 && q.size+len(line) > maxQueuedBytes {
		q.size -= len(q.lines[0])
		q.lines[0] = nil
		q.lines = q.lines[1:]
		q.dropped.Add(1)
	}
	q.lines = append(q.lines, line)
	q.size += len(line)
}

// run writes all waiting lines as one batch, so that a reader that stays too slow gets one warning per batch, not per line.
func (q *Queue) run() {
	defer close(q.done)
	var reported uint64
	for range q.wake {
		lines, dropped, closed := q.take()
		if dropped > reported {
			err := q.warn(dropped - reported)
			if err == nil {
				reported = dropped
			}
		}
		for _, line := range lines {
			_, err := q.out.Write(line)
			if err != nil {
				q.dropped.Add(1)
			}
			signal(q.wrote)
		}
		if closed {
			return
		}
	}
}

// take empties the queue. dropped counts all lines that were dropped before the ones it returns.
func (q *Queue) take() (lines [][]byte, dropped uint64, closed bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	lines = q.lines
	q.lines, q.size = nil, 0
	return lines, q.dropped.Load(), q.closed
}

// warn reports dropped lines, whatever the log's level.
func (q *Queue) warn(lines uint64) error {
	record := slog.NewRecord(time.Now(), slog.LevelWarn, "log lines were dropped because the log was not read or could not be written", 0)
	record.AddAttrs(slog.Uint64("lines", lines))
	return q.format(q.out, nil).Handle(context.Background(), record)
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
