package raftstore

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pushd/pushd/raftstore/wal"
)

const never = 10 * 365 * 24 * time.Hour

// Group is the replica of one replicated log on this node.
type Group struct {
	id        uint16
	store     *Store
	log       raftLog
	snapshots *snapshotStore
	transport *groupTransport
	machine   *machine
	raft      *raft.Raft
	open      context.Context    // ends with end
	end       context.CancelFunc // makes all waiting calls on the group return
	observer  *raft.Observer
	changes   chan struct{} // capacity 1
	unled     chan struct{} // capacity 1: signals that no leader is known any more

	started       atomic.Bool   // the field raft is set; hashicorp/raft calls the stores before that
	established   atomic.Uint64 // term in which this replica has applied all that earlier leaders committed
	firstBarrier  firstBarrier
	wantsSnapshot atomic.Bool
	releasedAt    progress              // owned by [Store.keep]: at the last snapshot that the log asked for
	quarantined   atomic.Pointer[error] // why the replica was quarantined
	handovers     handovers

	admitted atomic.Int64 // bytes of accepted commands that the log may not have yet
	shortage atomic.Pointer[Shortage]
	replay   replay // never changes once the group is open

	storesVote    atomic.Bool               // or a term: see [Group.isStalled]
	keepsUntil    atomic.Pointer[time.Time] // see [Group.KeepLeading]
	asideUntil    atomic.Pointer[time.Time] // see [Group.StandAside]
	electionTimer electionTimer
}

func openGroup(s *Store, id uint16, sm StateMachine, bootstrap []string) (*Group, error) {
	if why := s.wal.Lost(id); why != nil {
		return nil, why
	}
	g := &Group{id: id, store: s, changes: make(chan struct{}, 1), unled: make(chan struct{}, 1)}
	g.open, g.end = context.WithCancel(context.Background())
	g.log = raftLog{s.wal.Group(id)}
	known := g.log.GroupLog != nil
	if !known {
		g.log = raftLog{wal.NewGroupLog(id, s.wal)}
	}
	var err error
	if g.snapshots, err = openSnapshots(s.opts.FS, s.opts.Dir, s.groupPath(id), g.log.Snapshotted); err != nil {
		return nil, err
	}
	if err := g.checkComplete(known); err != nil {
		return nil, err
	}
	g.log.OnDamage(nil)
	s.wal.Join(g.log.GroupLog)
	fresh := false
	if bootstrap != nil {
		if fresh, err = g.bootstrap(bootstrap); err != nil {
			return nil, err
		}
	}
	incarnation, err := g.incarnate(known || bootstrap != nil)
	if err != nil {
		return nil, err
	}
	g.transport = newGroupTransport(g, incarnation)
	g.machine = &machine{group: g, sm: sm}
	if g.raft, err = g.newRaft(); err != nil {
		g.transport.cancel()
		return nil, cmp.Or(g.machine.failed, g.log.Unreadable(), err) // hashicorp/raft does not return these
	}
	g.replay = newReplay(g.log.Last(), sm)
	g.started.Store(true)
	g.log.OnDamage(g.Quarantine)
	g.snapshots.watch(g.Quarantine, g.machine.replaceUnreadable, sm)
	g.observer = raft.NewObserver(nil, false, g.observe)
	g.raft.RegisterObserver(g.observer)
	if !g.transport.open() || !s.mux.spawn(g.campaign) {
		return nil, errors.Join(ErrClosed, g.raft.Shutdown().Error())
	}
	// The only voter of a group, and the last voter of a new group, stand for election at once instead of after
	// HeartbeatTimeout. It has to be the last voter, since the others are probably open by then: a candidate that loses
	// ignores the leader of its term for an ElectionTimeout.
	if r := g.Replicas(); len(r) > 0 && r[len(r)-1].NodeID == s.opts.NodeID && (len(r) == 1 || fresh) {
		s.mux.spawn(g.transport.inject)
	}
	return g, nil
}

// newRaft starts hashicorp/raft. That reads the log before it starts any goroutine, and panics at an entry that it cannot
// read, such as one that was damaged after the store had checked it.
func (g *Group) newRaft() (r *raft.Raft, err error) {
	defer func() {
		if r == nil && g.log.Unreadable() != nil && recover() != nil {
			err = g.log.Unreadable()
		}
	}()
	stable := &stableStore{raftLog: g.log, wal: g.store.wal, waiting: &g.storesVote}
	return raft.NewRaft(g.config(), g.machine, pacedLogStore{logStore{g.log, g.isFollower}, g}, stable, g.snapshots, g.transport)
}

// incarnate returns the incarnation of the replica. A replica without data gets a new one.
func (g *Group) incarnate(begun bool) (uint32, error) {
	key := []byte(keyIncarnation)
	n, err := g.log.GetUint64(key)
	if err == nil && n == 0 && !begun {
		n = uint64(newIncarnation())
		// This need not wait for the disk: the log keeps the order, and no vote leaves the node before it is on disk.
		_ = g.log.Put(keyIncarnation, binary.LittleEndian.AppendUint64(nil, n))
	}
	return uint32(n), err
}

// checkComplete checks that the log and the snapshot together have all entries of the group. Only then does it change
// the group's directory.
func (g *Group) checkComplete(known bool) error {
	m := g.snapshots.newest()
	if m == nil {
		m = &manifest{}
	}
	if !known && m.Index > 0 {
		return fmt.Errorf("%w: %s has a snapshot at index %d but the log does not know the group, so its vote is lost", ErrDamaged, g.snapshots.dir, m.Index)
	}
	if g.log.Start() > m.Index+1 {
		return fmt.Errorf("%w: %s is missing: the log begins at index %d but the newest snapshot ends at %d", ErrDamaged, g.snapshots.lacking(), g.log.Start(), m.Index)
	}
	g.log.Begin(m.Index)
	if g.store.opts.surveyOnly {
		return nil
	}
	err := g.snapshots.makeDir()
	if err != nil || m.Index == 0 && g.log.Last() > 0 { // a state's manifest may yet return; the next snapshot cleans up
		return err
	}
	return g.snapshots.clean()
}

// bootstrap writes the first configuration, unless the group has data. After a crash in between, the term is 1 and no
// replica has voted, so it is done again.
func (g *Group) bootstrap(voters []string) (done bool, err error) {
	term, err := g.log.GetUint64([]byte(keyCurrentTerm))
	if err != nil {
		return false, err
	}
	last := g.log.Last()
	voteTerm, err := g.log.GetUint64([]byte(keyLastVoteTerm))
	if err != nil || last > 0 || term > 1 || voteTerm > 0 || g.snapshots.newest() != nil {
		return false, err
	}
	c := firstConfiguration(voters)
	_ = g.log.Put(keyCurrentTerm, []byte{1, 0, 0, 0, 0, 0, 0, 0})
	return true, g.log.StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(c)})
}

// Found makes this node the only voter of a new group. If the group has data, nothing changes.
func (g *Group) Found(ctx context.Context) error {
	only := raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(g.transport.id()), Address: raft.ServerAddress(g.store.opts.NodeID)}
	err := g.await(ctx, g.raft.BootstrapCluster(raft.Configuration{Servers: []raft.Server{only}}))
	if errors.Is(err, raft.ErrCantBootstrap) {
		return nil
	}
	if err == nil {
		g.store.mux.spawn(g.transport.inject)
	}
	return err
}

func (g *Group) config() *raft.Config {
	o := g.store.opts
	return &raft.Config{
		ProtocolVersion:    raft.ProtocolVersionMax,
		HeartbeatTimeout:   o.HeartbeatTimeout,
		ElectionTimeout:    o.HeartbeatTimeout,
		CommitTimeout:      o.CommitTimeout,
		LeaderLeaseTimeout: o.HeartbeatTimeout * 4 / 5,
		MaxAppendEntries:   o.appendEntries(),
		BatchApplyCh:       true,
		// Snapshots are taken and the log is trimmed by bytes, by the store.
		TrailingLogs:      math.MaxUint64,
		SnapshotInterval:  never,
		SnapshotThreshold: math.MaxUint64,
		LocalID:           raft.ServerID(g.transport.id()),
		Logger:            newRaftLogger(o.Log, g.id),
		NoLegacyTelemetry: true,
	}
}

func (g *Group) close() {
	g.end()
	g.transport.close()
	_ = g.raft.Shutdown().Error() // always nil
	g.machine.stop()
	g.raft.DeregisterObserver(g.observer)
}

// ID returns the group's id.
func (g *Group) ID() uint16 { return g.id }

// Propose appends an entry to the log and returns the result of the state machine's Apply on this node. data must not
// be changed after the call.
//
// After ErrNotLeader, ErrTooLarge, ErrDiskFull, ErrClosed, or an error of ctx alone, the entry was certainly not
// proposed. After ErrOutcomeUnknown, it may be applied or not.
func (g *Group) Propose(ctx context.Context, data []byte) (any, error) {
	if len(data) > MaxEntryBytes {
		return nil, fmt.Errorf("%w: %d bytes, at most %d are possible", ErrTooLarge, len(data), MaxEntryBytes)
	}
	if err := g.failure(); err != nil {
		return nil, err
	}
	err := g.admit(data)
	if err != nil {
		return nil, err
	}
	defer g.admitted.Add(-int64(len(data)))
	if !g.IsLeader() { // hashicorp/raft would refuse too, but if ctx ended first, the outcome would be unknown
		return nil, ErrNotLeader
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	f := g.raft.Apply(data, timeout(ctx))
	if err := g.await(ctx, f); err != nil {
		return nil, g.outcome(err)
	}
	result := f.Response()
	if failed, ok := result.(notApplied); ok {
		return nil, fmt.Errorf("%w: %v", ErrOutcomeUnknown, failed.err)
	}
	return result, nil
}

// refuse returns an error if a call can not succeed.
func (g *Group) refuse(ctx context.Context) error { return cmp.Or(g.failure(), ctx.Err()) }

// failure returns an error if the group is closed or its log has failed.
func (g *Group) failure() error {
	if g.open.Err() != nil {
		return ErrClosed
	}
	return g.store.wal.Failed()
}

// timeout returns how long ctx allows, 0 for ever.
func timeout(ctx context.Context) time.Duration {
	if at, ok := ctx.Deadline(); ok {
		return max(time.Until(at), time.Nanosecond)
	}
	return 0
}

// outcome returns the error of a failed proposal. ErrOutcomeUnknown does not wrap its cause: the cause may be an error
// that elsewhere means that nothing was proposed.
func (g *Group) outcome(err error) error {
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return ErrNotLeader
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return fmt.Errorf("the leader is too busy to accept the entry: %w", context.DeadlineExceeded)
	}
	return fmt.Errorf("%w: %v", ErrOutcomeUnknown, err)
}

// Leader returns the node that leads the group, as far as this replica knows.
func (g *Group) Leader() (nodeID string, known bool) {
	_, id := g.raft.LeaderWithID()
	nodeID, _ = splitReplicaID(string(id))
	return nodeID, id != ""
}

// IsLeader reports whether this replica leads, as far as it knows; VerifyLeader makes sure.
func (g *Group) IsLeader() bool { return g.raft.State() == raft.Leader }

// Barrier returns when all entries that were committed before the call are applied on this node. Only the leader can do
// this.
func (g *Group) Barrier(ctx context.Context) error {
	if err := g.refuse(ctx); err != nil {
		return err
	}
	return g.plain(g.await(ctx, g.raft.Barrier(timeout(ctx))))
}

// VerifyLeader returns nil if a quorum still accepts this replica as the leader.
func (g *Group) VerifyLeader(ctx context.Context) error {
	if err := g.refuse(ctx); err != nil {
		return err
	}
	if !g.IsLeader() {
		return ErrNotLeader
	}
	return g.plain(g.await(ctx, g.raft.VerifyLeader()))
}

// plain returns the error of a failed call that changes nothing.
func (g *Group) plain(err error) error {
	if errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipLost) || errors.Is(err, raft.ErrLeadershipTransferInProgress) {
		return ErrNotLeader
	}
	if errors.Is(err, raft.ErrRaftShutdown) {
		return ErrClosed
	}
	return err
}

// Applied returns the index of the newest entry that the state machine has applied. Raft's own entries after it do not
// count.
func (g *Group) Applied() uint64 { return g.machine.applied.Load() }

// LastIndex returns the last index of the log on this node, committed or not.
func (g *Group) LastIndex() uint64 { return g.raft.LastIndex() }

// Term returns the current term.
func (g *Group) Term() uint64 { return g.raft.CurrentTerm() }

// Progress returns how far each follower has come. Only the leader knows.
func (g *Group) Progress() map[string]Progress {
	if !g.IsLeader() {
		return nil
	}
	of := map[string]Progress{}
	byID := g.transport.progress(g.Term())
	for _, r := range g.Replicas() {
		if p, ok := byID[r.ID]; ok {
			of[r.NodeID] = p
		}
	}
	return of
}

// Changes returns a channel that gets a signal after the leader or the configuration has changed.
func (g *Group) Changes() <-chan struct{} { return g.changes }

func (g *Group) changed() { signal(g.changes) }

// observe handles the observations of hashicorp/raft, which calls it on its own goroutines.
func (g *Group) observe(o *raft.Observation) bool {
	switch data := o.Data.(type) {
	case raft.RaftState:
		if data == raft.Leader {
			g.store.leaderships.Add(1)
			g.establish(g.Term())
		}
		g.changed()
	case raft.LeaderObservation:
		if data.LeaderID == "" {
			signal(g.unled)
		} else {
			g.endElection()
		}
		g.changed()
	case raft.PeerObservation:
		g.changed()
	}
	return false
}

// Snapshot takes a snapshot and trims the log.
func (g *Group) Snapshot() error {
	g.wantsSnapshot.Store(false)
	err := g.raft.Snapshot().Error()
	if errors.Is(err, raft.ErrNothingNewToSnapshot) {
		err = g.machine.repeatSnapshot()
	}
	switch {
	case errors.Is(err, raft.ErrRaftShutdown):
		return ErrClosed
	case err != nil:
		g.wantsSnapshot.Store(true)
	}
	return err
}

// retake requests a snapshot of this replica's own state, since a received one can not be sent to other replicas.
func (g *Group) retake() {
	g.wantsSnapshot.Store(true)
	g.store.wakeKeeping()
}

// receiveAttachments begins to receive attachments. Only one leader at a time can send them.
func (g *Group) receiveAttachments() (*attachmentReceiver, error) {
	if !g.snapshots.fetching.TryLock() {
		return nil, fmt.Errorf("group %d is receiving a snapshot already", g.id)
	}
	held := func(string) string { return "" }
	if h, ok := g.machine.sm.(Holder); ok {
		held = h.Held
	}
	aside := func(name string) (string, error) { return g.store.quarantined(groupDir(g.id) + "-" + name) }
	room := func(bytes int) error { return g.store.checkRoom(int64(bytes), 0) }
	return &attachmentReceiver{snapshots: g.snapshots, held: held, aside: aside, room: room, arrived: map[string]int64{}}, nil
}

func (g *Group) isFollower() bool { return g.started.Load() && g.raft.State() == raft.Follower }

// following returns the leader that this replica follows. ok is false if it does not follow any.
func (g *Group) following() (leader string, term uint64, ok bool) {
	_, id := g.raft.LeaderWithID()
	return string(id), g.raft.CurrentTerm(), id != "" && g.raft.State() == raft.Follower
}

// leaderless returns the state of a voter that knows no leader. For any other replica, state is [raft.Shutdown].
func (g *Group) leaderless() (term uint64, state raft.RaftState) {
	term, state = g.raft.CurrentTerm(), g.raft.State()
	_, known := g.Leader()
	if _, voter := g.rank(""); known || !voter {
		state = raft.Shutdown
	}
	return term, state
}
