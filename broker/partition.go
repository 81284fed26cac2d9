package broker

import (
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/command"
	"github.com/pushd/pushd/broker/segment"
	"github.com/pushd/pushd/broker/topics"
	"github.com/pushd/pushd/protocol"
)

// Partition is one replica on this node: the state machine that applies the entries of a log. One goroutine, the apply
// goroutine, calls Apply, Snapshot and Restore. Any goroutine may call the rest.
type Partition struct {
	id        uint16
	dir       string
	catalog   func() *catalog.Catalog
	tailBytes int
	fatal     func(error)      // nil panics
	now       func() time.Time // the clock of this node; replicas agree by the time of the log
	readers   *registry        // of the node
	removals  removals         // for consumers; has its own lock
	policies  *replicaPolicies
	lineage   atomic.Pointer[lineage] // never nil; changes under mu

	// files is held while files are removed, written or renamed, so that housekeeping does not touch the files of an
	// incoming snapshot. It is taken before mu.
	files fileLock

	// searching is held during a search of all topics, so that many readers who begin at the same time do not take the
	// processors from everything else. It is taken before mu.
	searching sync.Mutex

	// These belong to the apply goroutine. They are used again for each entry, so that events cost no allocations.
	proposals []command.Proposal
	records   []Record
	wakeups   wakeups

	sendingTime  atomic.Bool  // an entry that tells the time is under way
	restoredAt   atomic.Int64 // when this node last proposed a part of a backup, in nanoseconds since 1970
	stagedIDs    idsSlot      // for the next child
	inheritedIDs idsSlot      // from the parent, until the first Restore
	suspected    atomic.Bool  // see [Suspect]
	retainUntil  atomic.Int64 // no segment is rewritten before this time, in nanoseconds since 1970

	mu sync.RWMutex // guards what follows, but not the segments' unwritten bytes
	replicatedState
	tail        tail
	written     uint64 // records up to this position are on file; written <= position
	closed      bool
	extendedLog bool // an applied entry needs protocol version 6, whether or not it stored anything
	waiters     []waiter
	sources     []*feedSource // of streams to nodes without a replica; replaced, never changed

	recentLosses topics.Losses
	repairs      struct { // damaged records, by position
		running map[uint64]struct{}
		failed  map[uint64]time.Time // when
	}
	divergences []command.Checksum // the leader's checksums that differ from ours

	limits     map[catalog.Limits]*catalog.Limits // the different limits that topics have now
	limitsFrom *protocol.Policy                   // identifies the policies that they come from
	aging      aging
	replaced   []string // paths of files that compaction has replaced, and that snapshots may still name
	removed    []string // names of files that retention has removed, and that snapshots may still name

	erasure erasureSchedule

	lastProblem string // of sealing and compacting; housekeeping's own
}

func newPartition(id uint16, dir string, tailBytes int, current func() *catalog.Catalog) *Partition {
	p := &Partition{
		id: id, dir: dir, tailBytes: tailBytes, catalog: current, now: time.Now, readers: newRegistry(),
		replicatedState: newReplicatedState(),
	}
	p.policies = newReplicaPolicies(p)
	p.lineage.Store(new(lineage))
	return p
}

// end returns the position of the last event.
func (p *Partition) end() uint64 {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.position
}

// logTime returns the leader's time of the newest entry.
func (p *Partition) logTime() time.Time {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return time.Unix(0, p.time)
}

// close closes the files. It writes nothing, since the log has everything.
func (p *Partition) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.segments {
		s.Close()
	}
	p.segments, p.replaced, p.closed = nil, nil, true
}

// remove closes the partition and removes its files, once housekeeping has done with them.
func (p *Partition) remove() error {
	p.files.Lock()
	defer p.files.Unlock()
	p.close()
	return os.RemoveAll(p.dir)
}

// growing returns the newest segment, nil if there is none.
func (p *Partition) growing() *segment.Segment {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if n := len(p.segments); n > 0 {
		return p.segments[n-1]
	}
	return nil
}

// segmentOf returns the index of the first segment that ends at a position or after it. p.mu is held.
func (p *Partition) segmentOf(position uint64) int {
	i, _ := slices.BinarySearchFunc(p.segments, position, func(s *segment.Segment, at uint64) int {
		if s.Final < at {
			return -1
		}
		return 1
	})
	return i
}

// hasSegment reports whether a segment is still one of the partition's. p.mu is held.
func (p *Partition) hasSegment(s *segment.Segment) bool {
	i := p.segmentOf(s.Final)
	return i < len(p.segments) && p.segments[i] == s
}

// findRecord returns the segment that has the record at a position, and the record's number there. p.mu is held.
func (p *Partition) findRecord(position uint64) (s *segment.Segment, number int, ok bool) {
	i := p.segmentOf(position)
	if i == len(p.segments) {
		return nil, 0, false
	}
	number, ok = p.segments[i].Find(position)
	return p.segments[i], number, ok
}

// spanOf returns where the record at a position is on file.
func (p *Partition) spanOf(position uint64) (w segment.Span, ok bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	s, i, ok := p.findRecord(position)
	if ok {
		w = s.Span(i)
	}
	return w, ok
}

// eachOf visits a topic's records after a position, in order, until visit returns false. p.mu is held.
func (p *Partition) eachOf(t *topics.Topic, after uint64, visit func(s *segment.Segment, i int) bool) {
	indexed := t.Indexed()
	for _, s := range p.segments[p.segmentOf(after+1):] {
		if !s.Each(indexed, after, func(i int) bool { return visit(s, i) }) {
			return
		}
	}
}

// firstAfter returns where the topic's first record after a position is. p.mu is held.
func (p *Partition) firstAfter(t *topics.Topic, after uint64) (w segment.Span, ok bool) {
	p.eachOf(t, after, func(s *segment.Segment, i int) bool {
		w, ok = s.Span(i), true
		return false
	})
	return w, ok
}

// nextPosition returns the position of the topic's first record after another position, 0 if there is none. p.mu is held.
func (p *Partition) nextPosition(t *topics.Topic, after uint64) uint64 {
	w, _ := p.firstAfter(t, after)
	return w.Position
}

// countRecords returns how many records of the topic lie after one position, up to another. p.mu is held.
func (p *Partition) countRecords(t *topics.Topic, after, upTo uint64) (n uint64) {
	indexed := t.Indexed()
	for _, s := range p.segments[p.segmentOf(after+1):] {
		if s.First > upTo {
			break
		}
		n += uint64(s.Count(indexed, after, upTo))
	}
	return n
}

// scanLimit returns how far one search of the index may go from a position on, so that the lock is soon released.
// Positions without a segment cost nothing, so they do not count.
func (p *Partition) scanLimit(after uint64) uint64 {
	if i := p.segmentOf(after + 1); i < len(p.segments) {
		return max(after, p.segments[i].First-1) + scanRecords
	}
	return p.position
}
