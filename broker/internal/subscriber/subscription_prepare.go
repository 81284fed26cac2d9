package subscriber

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/pushd/pushd/broker/internal/replica"
	"github.com/pushd/pushd/protocol/wire"
)

// preparation is the work before the starts of a reader can become positions. This node must have everything that any
// node had acknowledged when the reader came. Some starts also need a search of all topics, which takes too long for an
// event loop.
type preparation struct {
	done    chan struct{} // closed when the work is done, or has taken too long
	certain bool          // this node is current
	arrived time.Time     // just after the work began: a confirmation of the same instant may be older
	late    *lateStart    // nil unless the reader may not read history
	starts  map[*partitionCursor]replica.StartPoint

	deferred bool    // it waits for a verdict on the cursor instead
	verdict  verdict // written before done is closed
}

// lateStart keeps a reader that may not read history waiting while this node is not current: the end of a stale replica
// is in the past.
type lateStart struct {
	cancel  context.CancelFunc
	current atomic.Bool
	acked   map[uint16]uint64 // by partition, a position that no start may precede; written before starts are allowed
}

// noteAcked records the positions that the leaders have just confirmed. l may be nil.
func (l *lateStart) noteAcked(h *Hub, partitions []uint16) {
	if l == nil {
		return
	}
	l.acked = make(map[uint16]uint64, len(partitions))
	for _, id := range partitions {
		l.acked[id] = h.node.Leaders.Acked.Get(id)
	}
}

// wouldGetHistory reports whether a start in the local replica would give older events to a reader that may not read
// them. The preparation has not waited for a replica that began to serve after it.
func (c *partitionCursor) wouldGetHistory(p *replica.Replica) bool {
	prepared := c.reader.preparation
	if c.start == nil || prepared == nil || prepared.late == nil {
		return false
	}
	return prepared.allowsStart() && !p.HasReached(prepared.late.acked[c.partition])
}

// allowsStart reports whether starts can become positions.
func (p *preparation) allowsStart() bool {
	return !p.deferred && p.isDone() && (p.certain || p.late == nil || p.late.current.Load())
}

// cancel stops waiting for the node to become current. p may be nil.
func (p *preparation) cancel() {
	if p != nil && p.late != nil {
		p.late.cancel()
	}
}

// release frees what only starts need.
func (p *preparation) release() {
	if p.starts = nil; p.late != nil {
		p.late.acked = nil
	}
}

func (p *preparation) isDone() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// isPrepared reports whether the reader's starts can become positions. If not, the preparation is running, and wakes
// the reader at its end.
func (r *readState) isPrepared() bool {
	if r.begun {
		return true
	}
	if r.preparation == nil {
		r.prepare()
	}
	return r.preparation == nil || r.preparation.allowsStart()
}

// prepare starts the preparation, if one is needed. Cursors need none, nor do starts in partitions whose only
// replica is here.
func (r *readState) prepare() {
	var partitions []uint16
	for _, c := range r.cursors {
		if n := len(partitions); c.start != nil && (n == 0 || partitions[n-1] != c.partition) && !r.hub.node.Leaders.HasAllAcked(c.partition) {
			partitions = append(partitions, c.partition)
		}
	}
	type scan struct {
		*partitionCursor
		from wire.Start // a copy: beginAtArrival may replace the cursor's
	}
	var scans []scan
	for _, c := range r.cursors {
		if c.needsScan() {
			scans = append(scans, scan{c, *c.start})
		}
	}
	if len(partitions)+len(scans) == 0 {
		return
	}
	s := r.Subscription // which may have another state at the end
	preparation := &preparation{done: make(chan struct{}), arrived: time.Now().Add(1), starts: map[*partitionCursor]replica.StartPoint{}}
	ctx := s.hub.node.Running
	if r.options.has(onlyNew) {
		preparation.late = &lateStart{}
		ctx, preparation.late.cancel = context.WithCancel(ctx)
	}
	if s.hub.node.Go(func() {
		defer preparation.cancel()
		if preparation.certain = s.hub.AwaitAcked(ctx, partitions); preparation.certain {
			preparation.late.noteAcked(s.hub, partitions)
		}
		for _, c := range scans {
			if p := s.hub.node.Local(c.partition); p != nil {
				preparation.starts[c.partitionCursor] = p.FindStart(c.from, c.selectors)
			}
		}
		close(preparation.done)
		s.Wake()
		if !preparation.allowsStart() && s.hub.AwaitCurrent(ctx, partitions, preparation.arrived) {
			preparation.late.noteAcked(s.hub, partitions)
			preparation.late.current.Store(true)
			s.Wake()
		}
	}) {
		r.preparation = preparation
	}
}

// isUncertain reports whether this node may still lack what was acknowledged before the reader began.
func (r *readState) isUncertain() bool {
	if r.preparation == nil || r.preparation.certain {
		return false
	}
	for _, c := range r.cursors {
		if !r.hub.isCurrent(c.partition, r.preparation.arrived) {
			r.hub.node.Leaders.KeepCurrent(c.partition)
			return true
		}
	}
	r.preparation = nil
	return false
}
