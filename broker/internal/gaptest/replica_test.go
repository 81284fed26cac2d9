package gaptest

import (
	"bytes"
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/brokertest"
	stored "github.com/pushd/pushd/broker/internal/replica"
	"github.com/pushd/pushd/protocol"
)

// entry is a committed log entry. Serial numbers order the entries of all partitions, and are never reused.
type entry struct {
	serial    int
	partition uint16
	data      []byte
}

// replica is one node's end of a partition's log. It implements [broker.Log] and [broker.Disk]. An entry is committed when it is
// proposed, and each follower applies it then, or as late as the script says.
type replica struct {
	brokertest.SoleLog
	node    *node
	id      uint16
	current atomic.Bool

	// These are guarded by cluster.mu.
	partition *broker.Partition // nil while the node is down
	applied   int
	saved     snapshot
}

type snapshot struct {
	index int
	state []byte // nil: there is none
	files []broker.SnapshotFile

	overdue []int // ids of events that it retains although their removal was due
}

// open restores the last snapshot and replays the log. Like a server, it then serves subscribers as soon as it has the
// leader's position, which does not imply the entries that take no position.
func (r *replica) open() {
	c, b := r.node.cluster, r.node.broker()
	c.mu.Lock()
	r.partition = b.Partition(r.id)
	if r.saved.state != nil {
		if slices.ContainsFunc(r.saved.files, isMissing) {
			c.truth.noteRemovedEarly(r.id, c.logs[r.id][r.saved.index].serial)
			for _, id := range r.saved.overdue {
				c.truth.rounded[id] = true
			}
		}
		must(r.partition.Restore(bytes.NewReader(r.saved.state), ""))
	}
	applied := r.applied
	r.applied = r.saved.index
	r.applyUpTo(applied)
	for r.applied < r.end() && b.Position(r.id) < c.truth.partitions[r.id].position {
		r.applyUpTo(r.applied + 1)
	}
	c.mu.Unlock()
	b.OpenPartition(r.id, r)
	b.Retention().Settle(r.id)
	r.current.Store(true)
}

func isMissing(f broker.SnapshotFile) bool {
	_, err := os.Stat(f.Path)
	return err != nil
}

// end returns the index of the log's last entry.
func (r *replica) end() int { return len(r.node.logs[r.id]) - 1 }

// serial returns that of the last applied entry.
func (r *replica) serial() int { return r.node.logs[r.id][r.applied].serial }

// applyUpTo returns the result of the last entry. cluster.mu is held.
func (r *replica) applyUpTo(index int) (result any) {
	for r.partition != nil && r.applied < min(index, r.end()) {
		r.applied++
		result = r.partition.Apply(uint64(r.applied), r.node.logs[r.id][r.applied].data)
	}
	return result
}

// install replaces the state by a snapshot of another replica.
func (r *replica) install(from *replica) {
	must(from.Snapshot())
	r.node.mu.Lock()
	defer r.node.mu.Unlock()
	received := filepath.Join(r.node.dir, "received")
	must(os.MkdirAll(received, 0o700))
	r.saved, r.applied = snapshot{index: from.applied, state: from.saved.state, overdue: from.saved.overdue}, from.applied
	for _, f := range from.saved.files {
		content, err := os.ReadFile(f.Path)
		must(err)
		must(os.WriteFile(filepath.Join(received, f.Name), content[:f.Size], 0o600))
		f.Path = r.partition.SegmentPath(f.Name)
		r.saved.files = append(r.saved.files, f)
	}
	must(r.partition.Restore(bytes.NewReader(r.saved.state), received))
}

func persist(s *broker.PartitionSnapshot, index int) (snapshot, error) {
	var state bytes.Buffer
	err := s.Persist(&state)
	return snapshot{index: index, state: state.Bytes(), files: s.Files()}, err
}

func (r *replica) Propose(_ context.Context, data []byte) (any, error) {
	c := r.node.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	if !r.node.leads() || r.partition == nil {
		return nil, broker.ErrNotLeader
	}
	c.commit(r.id, data)
	result := r.applyUpTo(r.end())
	for _, n := range c.storage {
		if n.paused == nil {
			n.replicas[r.id].applyUpTo(r.end())
		}
	}
	return result, nil
}

// commit appends an entry to a partition's log. c.mu is held.
func (c *cluster) commit(partition uint16, data []byte) {
	e := entry{c.truth.serial + 1, partition, slices.Clone(data)}
	c.logs[partition] = append(c.logs[partition], e)
	c.truth.apply(e)
}

func (r *replica) Snapshot() error {
	r.node.mu.Lock()
	defer r.node.mu.Unlock()
	if r.partition == nil {
		return fs.ErrClosed
	}
	overdue := r.overdue()
	s, err := r.partition.Snapshot()
	if err != nil {
		return err
	}
	if r.saved, err = persist(s, r.applied); err == nil {
		r.saved.overdue = overdue
		s.Committed()
	}
	return err
}

// overdue returns the ids of the events that expiry, which runs in the background, has yet to remove. cluster.mu is held.
func (r *replica) overdue() (ids []int) {
	for id, e := range r.node.truth.events {
		if e.epoch.partition != r.id || e.due > r.serial() {
			continue
		}
		if upTo, _, _ := (*stored.Replica)(r.partition).RemovedUpTo([]string{e.epoch.topic}); upTo[0] < e.position {
			ids = append(ids, id)
		}
	}
	return ids
}

func (r *replica) Established(context.Context) error {
	if !r.node.leads() {
		return broker.ErrNotLeader
	}
	return nil
}

func (r *replica) Writable() error {
	if r.node.full.Load() {
		return protocol.DiskFull.Errorf("the disk is full")
	}
	return nil
}

func (r *replica) Confirm(ctx context.Context) error  { return r.Established(ctx) }
func (r *replica) Disk() broker.Disk                  { return r }
func (r *replica) QuorumSpace() (free, minimum int64) { return r.Space() }
func (r *replica) ErasedBefore() time.Time            { return time.Now() }

func (r *replica) Space() (free, minimum int64) {
	if r.node.short.Load() {
		return 3 << 30, 2 << 30
	}
	return 0, 0
}

func (r *replica) Leader() (string, bool) { return r.node.leader.Load().name, true }
func (r *replica) IsLeader() bool         { return r.node.leads() }
func (r *replica) Current() bool          { return r.current.Load() && !r.node.full.Load() }
func (r *replica) Shrink()                {}
func (r *replica) Erase()                 {}
