package control

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/cmd/pushd/internal/datadir"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/raftstore"
)

// replica is an open partition of this node.
type replica struct {
	*raftstore.Group
	partition uint16
	store     *raftstore.Store
	disks     *peerDisks
	self      string
	// current is true once the replica has had everything that its leader had
	// at some time after doubted. Before, its data may be hours old, so
	// readers are served from another node.
	current     atomic.Bool
	doubted     time.Time // when it was opened, or last fell behind; only reconcile changes it
	erasuresDue *uint64   // see [Controller.hasLeadersErasures]; nil until the leader was asked
	releases    releases
	releasing   atomic.Bool // [Controller.releaseToRefill] is running
	divergence  divergence

	voter  atomic.Bool               // it has a vote,
	looked atomic.Pointer[time.Time] // as of this
}

// groups are the open partitions of this node.
type groups struct {
	mu   sync.Mutex // guards open
	open map[uint16]*replica
}

func (g *groups) get(partition uint16) (*replica, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	r, ok := g.open[partition]
	return r, ok
}

func (g *groups) put(partition uint16, r *replica) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.open[partition] = r
}

func (g *groups) delete(partition uint16) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.open, partition)
}

// ids lists the open partitions in order.
func (g *groups) ids() []uint16 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Sorted(maps.Keys(g.open))
}

// all iterates over the open partitions in order. The loop may open and close
// some.
func (g *groups) all() iter.Seq2[uint16, *replica] {
	return func(yield func(uint16, *replica) bool) {
		for _, p := range g.ids() {
			if r, ok := g.get(p); ok && !yield(p, r) {
				return
			}
		}
	}
}

// stale returns the partitions whose replicas are not known to be current.
func (g *groups) stale() (list []uint16) {
	for p, r := range g.all() {
		if !r.current.Load() {
			list = append(list, p)
		}
	}
	return list
}

// allGroups returns the catalog's group and those of the open partitions.
func (n *Controller) allGroups() []*raftstore.Group {
	groups := []*raftstore.Group{n.catalogGroup()}
	for _, r := range n.groups.all() {
		groups = append(groups, r.Group)
	}
	return groups
}

// Leading returns the partitions that this node leads, with their terms. A split counts as a new term, so that
// webhooks and presence records reload their state.
func (n *Controller) Leading() map[uint16]uint64 {
	led := map[uint16]uint64{}
	for p, r := range n.groups.all() {
		if parent, ok := n.broker.Splitter(p); ok && r.IsLeader() {
			led[p] = r.Term() + uint64(len(parent.Splits()))
		}
	}
	return led
}

// Partitions lists the partitions that are open on this node, in order.
func (n *Controller) Partitions() []uint16 { return n.groups.ids() }

// Barrier returns once this node, as a partition's leader, has applied all earlier entries.
func (n *Controller) Barrier(ctx context.Context, partition uint16) error {
	r, ok := n.groups.get(partition)
	if !ok {
		return broker.ErrNotLeader
	}
	return r.Barrier(ctx)
}

// Propose translates the group's errors for the broker.
func (r *replica) Propose(ctx context.Context, entry []byte) (any, error) {
	return propose(ctx, r.Group, entry)
}

func propose(ctx context.Context, g *raftstore.Group, entry []byte) (any, error) {
	result, err := g.Propose(ctx, entry)
	switch {
	case errors.Is(err, raftstore.ErrNotLeader), errors.Is(err, raftstore.ErrClosed):
		return nil, fmt.Errorf("%w: %v", broker.ErrNotLeader, err)
	case errors.Is(err, raftstore.ErrDiskFull):
		return nil, protocol.DiskFull.Errorf("%v, so nothing was stored; free disk space and retry", err)
	case errors.Is(err, raftstore.ErrOutcomeUnknown):
		return nil, fmt.Errorf("%w: %v", broker.ErrOutcomeUnknown, err)
	}
	return result, err
}

// Leader does not name this node while its disk hangs, or other nodes would keep returning to it.
func (r *replica) Leader() (node string, known bool) {
	if node, known = r.Group.Leader(); node == r.self && r.LooksDead() {
		return "", false
	}
	return node, known
}

// Detached reports whether the replica knows no leader because it has yet to be added to its group, or was removed.
func (r *replica) Detached() bool {
	if _, known := r.Group.Leader(); known {
		return false
	}
	_, member := votesOf(r.Group)[r.self]
	return !member
}

// Current reports whether this node may serve readers of the partition: the
// replica votes and has caught up since it was opened.
func (r *replica) Current() bool {
	if !r.current.Load() {
		return false
	}
	if looked := r.looked.Load(); looked == nil || time.Since(*looked) > voteLook {
		r.voter.Store(slices.ContainsFunc(r.Replicas(), func(other raftstore.Replica) bool { return other.NodeID == r.self && other.Voter }))
		r.looked.Store(new(time.Now()))
	}
	return r.voter.Load()
}

// partitionMachine adapts a broker's partition to a Raft group.
type partitionMachine struct {
	*broker.Partition
	group        uint16
	dir          string // of its segments
	bytesAtStart int64  // in dir, before the group was opened
}

func (m partitionMachine) Apply(entries []raftstore.Entry) []any {
	return applyAll(m.group, m.Partition.Apply, entries)
}

func (m partitionMachine) Snapshot() (raftstore.Snapshot, error) {
	s, err := m.Partition.Snapshot()
	if err != nil {
		return nil, err
	}
	return partitionSnapshot{s}, nil
}

func (m partitionMachine) Verify() { m.Partition.Suspect() }

type partitionSnapshot struct{ *broker.PartitionSnapshot }

func (s partitionSnapshot) Attachments() []raftstore.Attachment {
	files := s.Files()
	out := make([]raftstore.Attachment, len(files))
	for i, f := range files {
		out[i] = raftstore.Attachment{Name: f.Name, Path: f.Path, Size: f.Size}
	}
	return out
}

// catalogMachine adapts the catalog to a Raft group.
type catalogMachine struct{ *catalog.StateMachine }

func (m catalogMachine) Apply(entries []raftstore.Entry) []any {
	return applyAll(datadir.CatalogGroup, m.StateMachine.Apply, entries)
}

func (m catalogMachine) Snapshot() (raftstore.Snapshot, error) {
	s, err := m.StateMachine.Snapshot()
	if err != nil {
		return nil, err
	}
	return catalogSnapshot{s}, nil
}

type catalogSnapshot struct{ *catalog.Snapshot }

func (catalogSnapshot) Attachments() []raftstore.Attachment { return nil }

func (catalogSnapshot) Committed() {}

// applyAll applies a group's entries. It adds the entry to a panic, but does not skip it: replicas could then differ.
func applyAll(group uint16, apply func(index uint64, entry []byte) any, entries []raftstore.Entry) []any {
	var index uint64
	defer func() {
		if cause := recover(); cause != nil {
			panic(fmt.Sprintf("cannot apply entry %d of %s: %v\n"+
				"The stored data is intact. Keep every data directory, and do not force a recovery, which would stop at the same entry. "+
				"Run a release that can apply it; see 'pushctl docs troubleshooting'", index, describeGroups([]uint16{group}), cause))
		}
	}()
	results := make([]any, len(entries))
	for i, e := range entries {
		index = e.Index
		results[i] = apply(e.Index, e.Data)
	}
	return results
}
