package raftstore

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// Entry is a committed command. The state machine may keep Data but must not modify it. The slice of entries is valid
// only during Apply.
type Entry struct {
	Index uint64
	Data  []byte
}

// StateMachine applies a group's entries. Its calls never overlap.
type StateMachine interface {
	// Apply gets committed entries in order and returns one result for each. It must not read a clock or a random
	// source: every replica must arrive at the same state.
	Apply(entries []Entry) []any
	// Snapshot captures the present state. It must be fast, since Apply waits for it.
	Snapshot() (Snapshot, error)
	// Restore replaces the state. At start, dir is "": the state is that of this replica's own last snapshot, and its
	// attachments are still in place. Otherwise dir holds the received attachments by name, and the state machine moves
	// them into place. After a crash during Restore, it is called again with the same dir, without the attachments that
	// were already moved. Attachments that were missing at the sender are missing here, too. If the error is
	// ErrDamaged, the replica is rebuilt.
	Restore(state io.Reader, dir string) error
}

// Postponer is a [StateMachine] whose Snapshot is slow at times.
type Postponer interface {
	// PostponesSnapshot reports whether a routine snapshot should wait. One that is requested, or that the log needs to
	// stay within its size, is taken anyway. Any goroutine may call it.
	PostponesSnapshot() bool
}

// Snapshot is a captured state.
type Snapshot interface {
	// Persist writes the state to w, which should be small. It may sync the attachments first. Apply may run at the
	// same time.
	Persist(w io.Writer) error
	// Attachments returns the files that belong to the state. It is called after Persist.
	Attachments() []Attachment
	// Committed is called when the snapshot has replaced the last one. Files that only the last one named may then be
	// removed. It is called before Release, or not at all.
	Committed()
	// Release is called once, when the snapshot is no longer needed.
	Release()
}

// Attachment is a file that belongs to a snapshot. Its first Size bytes never change. It is opened when a follower
// needs it. If it has been removed by then, it is left out: see [Holder].
type Attachment struct {
	Name, Path string // Name is the plain file name that the follower sees
	Size       int64
}

// machine adapts a StateMachine to hashicorp/raft. It is a raft.BatchingFSM so that it also gets configuration entries.
// Otherwise an idle group could not be snapshotted after a change of its members.
type machine struct {
	group   *Group
	sm      StateMachine
	entries []Entry
	failed  error         // error of the last Restore
	applied atomic.Uint64 // index of the last entry that was applied or restored

	calling sync.Mutex // keeps repeatSnapshot apart from the calls of hashicorp/raft, and guards stopped
	stopped bool
}

func (m *machine) Apply(l *raft.Log) any { return m.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch applies entries. First it waits until they are durable on this node: hashicorp/raft counts this replica as
// soon as an entry is in memory.
func (m *machine) ApplyBatch(logs []*raft.Log) []any {
	results := make([]any, len(logs))
	last := logs[len(logs)-1]
	if err := m.group.log.WaitDurable(last.Index); err != nil {
		for i := range results {
			results[i] = notApplied{err} // the disk has failed, so nothing is applied any more
		}
		return results
	}
	m.calling.Lock()
	defer m.calling.Unlock()
	m.entries = m.entries[:0]
	for _, l := range logs {
		if l.Type == raft.LogCommand {
			m.entries = append(m.entries, Entry{l.Index, l.Data})
		}
	}
	if len(m.entries) > 0 {
		m.spread(logs, results, m.sm.Apply(m.entries))
		clear(m.entries)
	}
	m.applied.Store(last.Index)
	m.group.transport.applied(last.Index, last.Term)
	if len(m.entries) < len(logs) {
		m.group.changed() // a configuration was applied
	}
	return results
}

// spread copies the state machine's results to the places of the commands among all entries.
func (m *machine) spread(logs []*raft.Log, results, got []any) {
	if len(got) != len(m.entries) {
		panic(fmt.Sprintf("raftstore: state machine of group %d returned %d results for %d entries", m.group.id, len(got), len(m.entries)))
	}
	n := 0
	for i, l := range logs {
		if l.Type == raft.LogCommand {
			results[i] = got[n]
			n++
		}
	}
}

func (m *machine) Snapshot() (raft.FSMSnapshot, error) {
	m.calling.Lock()
	defer m.calling.Unlock()
	snap, err := m.sm.Snapshot()
	if err != nil {
		return nil, err
	}
	return &loggedSnapshot{fsmSnapshot{snap}, m.group.log}, nil
}

// repeatSnapshot takes the newest snapshot again, with the state machine's present attachments. hashicorp/raft takes
// none until it has applied an entry since its start, which on an idle follower may be never.
func (m *machine) repeatSnapshot() error {
	m.calling.Lock()
	defer m.calling.Unlock()
	store := m.group.snapshots
	last := store.newest()
	switch {
	case m.stopped:
		return raft.ErrRaftShutdown
	case last == nil:
		return nil
	case last.Index != m.applied.Load():
		return fmt.Errorf("snapshot %s is not at the applied index %d", last.ID, m.applied.Load())
	}
	snap, err := m.sm.Snapshot()
	if err != nil {
		return err
	}
	defer snap.Release()
	sink, err := store.Create(raft.SnapshotVersionMax, last.Index, last.Term, last.configuration(), last.ConfigurationIndex, nil)
	if err != nil {
		return err
	}
	if err := (&fsmSnapshot{snap}).Persist(sink); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

// stop waits for a running repeatSnapshot and prevents further ones.
func (m *machine) stop() {
	m.calling.Lock()
	defer m.calling.Unlock()
	m.stopped = true
}

// replaceUnreadable requests a new snapshot: the state in memory is intact.
func (m *machine) replaceUnreadable(reason error) {
	if g := m.group; g.Quarantined() == nil {
		g.store.opts.Log.Error("cannot read a snapshot; taking a new one", "group", g.id, "err", reason)
		g.retake()
	}
}

func (m *machine) Restore(rc io.ReadCloser) error {
	m.calling.Lock()
	defer m.calling.Unlock()
	var in io.Reader = rc
	if w, ok := rc.(raft.ReadCloserWrapper); ok {
		in = w.WrappedReadCloser()
	}
	r, ok := in.(*snapshotReader)
	if !ok {
		return errors.New("restore from a foreign snapshot")
	}
	if m.failed = m.sm.Restore(r.state(), r.staging); m.failed != nil {
		m.group.store.opts.Log.Error("cannot read a snapshot; this replica is unavailable until it gets a readable one",
			"group", m.group.id, "snapshot", r.manifest.ID, "received", r.manifest.Received, "err", m.failed)
		return m.failed
	}
	m.applied.Store(r.manifest.Index)
	if !r.manifest.Received {
		return nil
	}
	m.group.retake()
	if r.staging == "" {
		return nil
	}
	return r.store.restored(r.staging)
}

// notApplied is the result of an entry that was committed but not applied, because the disk failed.
type notApplied struct{ err error }

type fsmSnapshot struct{ snap Snapshot }

func (s *fsmSnapshot) Persist(sink raft.SnapshotSink) error {
	own, ok := sink.(*snapshotSink)
	if !ok {
		return errors.New("persist to a foreign sink")
	}
	return own.persist(s.snap)
}

func (s *fsmSnapshot) Release() { s.snap.Release() }

// loggedSnapshot is a snapshot that never gets ahead of the log on disk. It can end at a barrier, which is not applied and
// for which a follower has therefore not waited.
type loggedSnapshot struct {
	fsmSnapshot
	log raftLog
}

func (s *loggedSnapshot) Persist(sink raft.SnapshotSink) error {
	if own, ok := sink.(*snapshotSink); ok {
		if err := s.log.WaitDurable(own.manifest.Index); err != nil {
			return err
		}
	}
	return s.fsmSnapshot.Persist(sink)
}
