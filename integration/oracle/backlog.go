package oracle

import (
	"fmt"
	"slices"
	"sync"
)

// Job is the response to one event of a publish. Its outcome is Stored, Refused for backlog_full, or Unknown.
type Job struct {
	Call
	ID      string
	Outcome Outcome
	Offset  uint64 // if it was stored
}

// Backlog checks a topic whose policy rejects publishes. The topic has one consumer and one publisher, which sends each
// job once.
//
//   - a refused job is never delivered;
//   - a job is accepted only if the one Bound offsets before it is finished;
//   - a job is refused only if that one is not.
type Backlog struct {
	Topic  string
	Bound  uint64 // max_events
	Leases *Leases

	mu        sync.Mutex // guards what follows
	jobs      []Job      // in the order of sending
	delivered map[string]uint64
}

// Published records the response for the publisher's next job.
func (b *Backlog) Published(j Job) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.jobs = append(b.jobs, j)
}

// Delivered records a job that was leased, or listed as a dead letter.
func (b *Backlog) Delivered(id string, offset uint64) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.delivered == nil {
		b.delivered = map[string]uint64{}
	}
	if other, ok := b.delivered[id]; ok && other != offset {
		return fmt.Errorf("job %s is in %s twice: at offsets %d and %d", id, b.Topic, other, offset)
	}
	b.delivered[id] = offset
	return nil
}

// Last returns the highest offset that a publisher or a worker has seen.
func (b *Backlog) Last() (last uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, j := range b.jobs {
		last = max(last, j.Offset, b.delivered[j.ID])
	}
	return last
}

// Check returns the first violation, once the consumer has finished every event.
func (b *Backlog) Check() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	var accepted, stored uint64 // the topic's last offset lay between them when the job arrived
	for _, j := range b.jobs {
		offset := b.delivered[j.ID]
		switch {
		case j.Outcome == Refused && offset > 0:
			return fmt.Errorf("%s refused job %s, but it was delivered at offset %d of %s", j.Node, j.ID, offset, b.Topic)
		case j.Outcome == Refused && b.hadRoom(j, accepted, stored):
			return fmt.Errorf("%s refused job %s although %s had room after offset %d", j.Node, j.ID, b.Topic, stored)
		case j.Outcome == Stored && offset != j.Offset:
			return fmt.Errorf("%s accepted job %s at offset %d of %s, but it was delivered at %d (0: never)", j.Node, j.ID, j.Offset, b.Topic, offset)
		case j.Outcome == Stored && offset > b.Bound && !b.mayBeFinished(offset-b.Bound, j):
			return fmt.Errorf("%s accepted offset %d of the full topic %s, before offset %d was finished", j.Node, offset, b.Topic, offset-b.Bound)
		}
		accepted, stored = max(accepted, j.Offset), max(stored, offset)
	}
	return nil
}

// mayBeFinished reports whether an event can have been finished before the response to a job.
func (b *Backlog) mayBeFinished(offset uint64, j Job) bool {
	b.Leases.mu.Lock()
	defer b.Leases.mu.Unlock()
	d := b.Leases.of(b.Topic, offset)
	return d.dead || slices.ContainsFunc(d.leases, func(a *Lease) bool { return a.sentBy(j.Ended, Ack) })
}

// hadRoom reports whether the topic certainly had room for a job, whichever offset in a range was its last.
func (b *Backlog) hadRoom(j Job, from, to uint64) bool {
	b.Leases.mu.Lock()
	defer b.Leases.mu.Unlock()
	confirmed := func(s Settlement) bool { return s.Verb == Ack && s.Outcome == Stored && s.Ended.Before(j.Began) }
	for last := max(from, b.Bound); last <= to; last++ {
		d := b.Leases.of(b.Topic, last+1-b.Bound)
		if !slices.ContainsFunc(d.leases, func(a *Lease) bool { return !a.Copy && slices.ContainsFunc(a.settlements, confirmed) }) {
			return false
		}
	}
	return true
}
