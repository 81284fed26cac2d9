package raftstore

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/pushd/pushd/raftstore/disk"
)

// The directory of a group holds one snapshot:
//
//	<id>.state      the state that the state machine's Persist wrote
//	<id>.snapshot   the manifest; without it, the snapshot does not exist
//	<id>.received/  attachments from a leader, until the state machine has moved them
//	fetch/          attachments that are being received
const (
	stateSuffix    = ".state"
	manifestSuffix = ".snapshot"
	receivedSuffix = ".received"
	manifestMagic  = "pushd-snapshot"

	manifestVersion = 2
)

// manifest describes a snapshot. On disk it is a line "pushd-snapshot VERSION CRC", then JSON.
type manifest struct {
	ID                 string           `json:"id"`
	Index              uint64           `json:"index"`
	Term               uint64           `json:"term"`
	Servers            []manifestServer `json:"servers"`
	ConfigurationIndex uint64           `json:"configuration_index"`
	StateBytes         int64            `json:"state_bytes"`
	StateCRC           uint32           `json:"state_crc32c"`
	Attachments        []Attachment     `json:"attachments,omitempty"` // paths below Options.Dir are relative to it
	Received           bool             `json:"received,omitempty"`    // from a leader: it is not known here where the state machine keeps the attachments
}

type manifestServer struct {
	NodeID string `json:"node"`
	Voter  bool   `json:"voter"`
}

func appendManifest(dst []byte, m *manifest) ([]byte, error) {
	body, err := json.Marshal(m)
	if err != nil {
		return nil, err
	}
	dst = fmt.Appendf(dst, "%s %d %08x\n", manifestMagic, manifestVersion, manifestSum(manifestVersion, body))
	return append(dst, body...), nil
}

func manifestSum(version int, body []byte) uint32 {
	return crc32.Update(uint32(version), crcTable, body)
}

func parseManifest(b []byte) (*manifest, error) {
	line, body, ok := bytes.Cut(b, []byte("\n"))
	var version int
	var sum uint32
	if _, err := fmt.Sscanf(string(line), manifestMagic+" %d %x", &version, &sum); !ok || err != nil {
		return nil, fmt.Errorf("%w: not a snapshot manifest", ErrDamaged)
	}
	if manifestSum(version, body) != sum {
		return nil, fmt.Errorf("%w: snapshot manifest fails its checksum", ErrDamaged)
	}
	if version != manifestVersion {
		return nil, fmt.Errorf("%w: snapshot has version %d, this pushd reads version %d", ErrVersion, version, manifestVersion)
	}
	m := new(manifest)
	if err := json.Unmarshal(body, m); err != nil {
		return nil, fmt.Errorf("%w: snapshot manifest: %w", ErrDamaged, err)
	}
	return m, nil
}

func (m *manifest) configuration() raft.Configuration {
	var c raft.Configuration
	for _, s := range m.Servers {
		suffrage := raft.Nonvoter
		if s.Voter {
			suffrage = raft.Voter
		}
		c.Servers = append(c.Servers, raft.Server{Suffrage: suffrage, ID: raft.ServerID(s.NodeID), Address: raft.ServerAddress(s.NodeID)})
	}
	return c
}

func manifestServers(c raft.Configuration) []manifestServer {
	var servers []manifestServer
	for _, s := range c.Servers {
		servers = append(servers, manifestServer{NodeID: string(s.ID), Voter: s.Suffrage == raft.Voter})
	}
	return servers
}

func (m *manifest) meta(size int64) *raft.SnapshotMeta {
	return &raft.SnapshotMeta{
		Version: raft.SnapshotVersionMax, ID: m.ID, Index: m.Index, Term: m.Term,
		Configuration: m.configuration(), ConfigurationIndex: m.ConfigurationIndex, Size: size,
	}
}

// snapshotStore is the raft.SnapshotStore of a group. It keeps only the newest snapshot: without the log before it, an
// older one would be of no use.
type snapshotStore struct {
	root  string // Options.Dir
	dir   string
	fs    disk.FS
	saved func(index uint64) // called when a snapshot is durable

	fetching   sync.Mutex // held while attachments are received; only tried, never waited for
	committing sync.Mutex // held by commit: this replica's own snapshot and a received one may come at the same time

	mu       sync.Mutex       // guards what follows
	arrived  map[string]int64 // received attachments of the next snapshot: name, size
	current  *manifest        // nil if there is none
	sequence int              // last part of the newest id
	making   map[string]bool  // ids of unfinished snapshots
	// damaged is called when an attachment of the newest snapshot has changed. removed reports whether the state
	// machine has removed an attachment. Both are nil until the group runs.
	damaged func(reason error)
	removed func(name string) bool
	// unreadable is called when the newest snapshot cannot be opened. It is nil until the group runs.
	unreadable func(reason error)
}

// openSnapshots reads the newest snapshot of a group. It changes nothing.
func openSnapshots(fsys disk.FS, root, dir string, saved func(uint64)) (*snapshotStore, error) {
	s := &snapshotStore{root: root, dir: dir, fs: fsys, saved: saved}
	entries, err := fsys.ReadDir(dir)
	if err != nil && !disk.IsNotExist(err) {
		return nil, fmt.Errorf("list snapshots: %w", err)
	}
	for _, e := range entries {
		// The tar of macOS adds a hidden file ._NAME beside each file. Any other name may be that of a renamed manifest.
		if !strings.HasSuffix(e.Name(), manifestSuffix) || strings.HasPrefix(e.Name(), "._") {
			continue
		}
		m, err := s.read(e.Name())
		if err != nil {
			return nil, fmt.Errorf("%s: %w", filepath.Join(dir, e.Name()), err)
		}
		if s.current == nil || s.current.Index < m.Index || s.current.Index == m.Index && s.current.ID < m.ID {
			s.current = m
		}
	}
	if err := s.verify(); err != nil {
		return nil, err
	}
	return s, nil
}

// makeDir creates the group's directory durably.
func (s *snapshotStore) makeDir() error {
	parent := filepath.Dir(s.dir)
	hadParent, err := disk.Exists(s.fs, s.root, filepath.Base(parent))
	if err == nil {
		err = s.fs.MkdirAll(s.dir, 0o700)
	}
	if err == nil && !hadParent {
		err = s.fs.SyncDir(s.root)
	}
	if err != nil {
		return fmt.Errorf("create snapshot directory: %w", err)
	}
	return s.fs.SyncDir(parent)
}

// lacking returns the path of the manifest that the log needs, or a pattern if no state file tells its name.
func (s *snapshotStore) lacking() string {
	id := "*"
	entries, _ := s.fs.ReadDir(s.dir) // without them, the pattern stands
	for _, e := range entries {
		if name, ok := strings.CutSuffix(e.Name(), stateSuffix); ok && !s.wanted(e.Name()) {
			id = name
		}
	}
	return filepath.Join(s.dir, id+manifestSuffix)
}

// verify checks that the newest snapshot can be restored. hashicorp/raft would only say that it can not.
func (s *snapshotStore) verify() error {
	if s.current == nil {
		return nil
	}
	path := filepath.Join(s.dir, s.current.ID+stateSuffix)
	f, err := s.fs.OpenFile(path, os.O_RDONLY, 0)
	if disk.IsNotExist(err) {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	if err != nil {
		return err
	}
	defer f.Close()
	if err := checkState(f, s.current); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// watch sets the functions damaged, unreadable and removed.
func (s *snapshotStore) watch(damaged, unreadable func(error), sm StateMachine) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unreadable = unreadable
	s.damaged, s.removed = damaged, func(string) bool { return true }
	if h, ok := sm.(Holder); ok {
		s.removed = h.Removed
	}
}

func (s *snapshotStore) watchers() (damaged func(error), removed func(string) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.damaged, s.removed
}

// openFailed reports that a snapshot cannot be opened, unless it has been replaced in the meantime.
func (s *snapshotStore) openFailed(m *manifest, reason error) {
	s.mu.Lock()
	unreadable, current := s.unreadable, s.current == m
	s.mu.Unlock()
	if unreadable != nil && current {
		unreadable(reason)
	}
}

func (s *snapshotStore) read(name string) (*manifest, error) {
	b, err := disk.ReadFile(s.fs, filepath.Join(s.dir, name), maxManifestBytes)
	if err != nil {
		return nil, err
	}
	m, err := parseManifest(b)
	if err == nil && m.ID+manifestSuffix != name {
		err = fmt.Errorf("%w: manifest is of snapshot %s", ErrDamaged, m.ID)
	}
	return m, err
}

// clean removes all files that do not belong to the current snapshot, manifests first.
func (s *snapshotStore) clean() error {
	entries, err := s.fs.ReadDir(s.dir)
	if err != nil {
		return err
	}
	for _, manifests := range []bool{true, false} {
		for _, e := range entries {
			if strings.HasSuffix(e.Name(), manifestSuffix) != manifests {
				continue
			}
			if s.wanted(e.Name()) {
				continue
			}
			if err := s.fs.RemoveAll(filepath.Join(s.dir, e.Name())); err != nil {
				return err
			}
		}
		if err := s.fs.SyncDir(s.dir); err != nil {
			return err
		}
	}
	return nil
}

// expect sets the received attachments of the next snapshot.
func (s *snapshotStore) expect(arrived map[string]int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.arrived = arrived
}

func (s *snapshotStore) hasArrived(name string) (size int64, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	size, ok = s.arrived[name]
	return size, ok
}

// wanted reports whether a file belongs to the current snapshot, to an unfinished one, or to a transfer, which may be
// resumed.
func (s *snapshotStore) wanted(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	id, _, _ := strings.Cut(name, ".")
	return name == fetchDir || s.making[id] || s.current != nil && id == s.current.ID && !strings.HasSuffix(name, ".tmp")
}

// made notes that a snapshot is finished or was given up.
func (s *snapshotStore) made(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.making, id)
}

// List returns the newest snapshot.
func (s *snapshotStore) List() ([]*raft.SnapshotMeta, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current == nil {
		return nil, nil
	}
	return []*raft.SnapshotMeta{s.current.meta(0)}, nil
}

// newest returns the manifest of the newest snapshot, nil if there is none.
func (s *snapshotStore) newest() *manifest {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current
}

// Create begins a snapshot, of this replica's own state or from a leader.
func (s *snapshotStore) Create(_ raft.SnapshotVersion, index, term uint64, c raft.Configuration, configurationIndex uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	s.mu.Lock()
	s.sequence++
	id := fmt.Sprintf("%016x-%016x-%04d", index, term, s.sequence)
	if s.current != nil && s.current.ID >= id && s.current.Index == index {
		// after a restart at the same index: the new id has to be the greater one
		s.sequence += 1 + sequenceOf(s.current.ID)
		id = fmt.Sprintf("%016x-%016x-%04d", index, term, s.sequence)
	}
	if s.making == nil {
		s.making = map[string]bool{}
	}
	s.making[id] = true
	s.mu.Unlock()
	m := &manifest{ID: id, Index: index, Term: term, Servers: manifestServers(c), ConfigurationIndex: configurationIndex}
	return newSnapshotSink(s, m)
}

func sequenceOf(id string) int {
	var n int
	_, _ = fmt.Sscanf(id[strings.LastIndexByte(id, '-')+1:], "%d", &n)
	return n
}

// commit replaces the current snapshot.
func (s *snapshotStore) commit(m *manifest) error {
	s.committing.Lock()
	defer s.committing.Unlock()
	if now := s.newest(); now != nil && now.Index > m.Index {
		s.made(m.ID) // so that clean removes it
		return errors.Join(fmt.Errorf("snapshot %s came too late, %s is newer", m.ID, now.ID), s.clean())
	}
	b, err := appendManifest(nil, m)
	if err != nil {
		return err
	}
	if err := disk.ReplaceFile(s.fs, filepath.Join(s.dir, m.ID+manifestSuffix), b); err != nil {
		return err
	}
	s.mu.Lock()
	s.current = m
	s.mu.Unlock()
	s.saved(m.Index)
	if m.Received || s.fetching.TryLock() {
		err = s.fs.RemoveAll(filepath.Join(s.dir, fetchDir))
		if !m.Received {
			s.fetching.Unlock()
		}
	}
	return errors.Join(err, s.clean())
}

// restored removes the directory of received attachments, after the state machine has moved them.
func (s *snapshotStore) restored(staging string) error {
	if err := s.fs.RemoveAll(staging); err != nil {
		return err
	}
	return s.fs.SyncDir(s.dir)
}
