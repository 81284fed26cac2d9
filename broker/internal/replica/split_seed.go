package replica

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/command"
	"github.com/pushd/pushd/broker/internal/segment"
)

// ErrSplitCanceled says that a replica is no longer frozen for an attempt.
var ErrSplitCanceled = errors.New("another log entry canceled the split")

// Freeze returns the attempt to split for which the replica rejects changes, if there is one.
func (p *Replica) Freeze() (step command.SplitStep, frozen bool) {
	l := p.lineage.Load()
	return l.freeze, l.isFrozen()
}

// Splits returns the committed splits of the partition, oldest first.
func (p *Replica) Splits() []catalog.Split { return p.lineage.Load().splits() }

// Partitions returns the least partition count that includes all children.
func (p *Replica) Partitions() int { return p.lineage.Load().partitions() }

// PrepareSeed seals and syncs the full segments and copies the event ids, so that little is left to do while frozen.
func (p *Replica) PrepareSeed() error {
	hold := func() { p.retainUntil.Store(new(time.Now().Add(splitRetain))) }
	hold()
	defer hold()
	p.policies.finish(context.Background(), paced)
	if err := p.sealAll(); err != nil {
		return err
	}
	for _, full := range p.sealedSegments() {
		if err := full.Sync(true); err != nil {
			return err
		}
	}
	p.files.Lock()
	defer p.files.Unlock()
	ids, err := p.stageIDs()
	if err != nil {
		ids = nil // an earlier copy no longer matches the file
	}
	p.stagedIDs.put(ids)
	return err
}

// Seed returns the first snapshot of a frozen replica's child. The caller must call release after persisting it.
func (p *Replica) Seed(split catalog.Split, heir *Replica) (child *Snapshot, release func(), err error) {
	p.policies.finish(context.Background(), urgent)
	p.files.Lock()
	if child, err = p.captureSeed(split, heir); err != nil {
		p.files.Unlock()
		return nil, nil, err
	}
	return child, p.files.Unlock, nil
}

// captureSeed takes the child's first snapshot, and hands it the event ids. The parent's files lock is held.
func (p *Replica) captureSeed(split catalog.Split, heir *Replica) (child *Snapshot, err error) {
	ids := p.stagedIDs.Swap(nil)
	if ids == nil {
		if ids, err = p.stageIDs(); err != nil {
			return nil, err
		}
	}
	p.mu.RLock()
	defer p.mu.RUnlock()
	recent, ok := ids.Finish(p.dedupe)
	if !ok || p.closed || p.lineage.Load().freeze.Split != split {
		return nil, ErrSplitCanceled
	}
	seed := &Replica{replicatedState: p.replicatedState, policies: p.policies}
	seed.lineage.Store(p.lineage.Load())
	seed.dedupe, ids.split, ids.indexes = recent, split, segment.VerifiedOf(p.segments)
	heir.inheritedIDs.put(ids)
	shard := catalog.Shard{Partition: split.Child, Modulus: p.lineage.Load().freeze.Modulus}
	child = seed.capture(p.topics.ViewFunc(shard.Owns))
	child.files, child.shareTo, child.shard = append(child.files, ids.file), heir.dir, shard
	return child, nil
}

// share links the snapshot's files into the child's directory, and names them there.
func (s *Snapshot) share() error {
	if err := errors.Join(os.RemoveAll(s.shareTo), os.MkdirAll(s.shareTo, 0o700)); err != nil {
		return err
	}
	for i, f := range s.files {
		s.files[i].Path = filepath.Join(s.shareTo, f.Name)
		err := segment.Share(f.Path, s.files[i].Path, f.Size)
		if err == nil && f.Name == idsFile {
			err = os.Remove(f.Path)
		}
		if err != nil && filepath.Ext(f.Name) != segment.IndexSuffix { // the child can rebuild an index
			return err
		}
	}
	return errors.Join(segment.SyncDir(s.shareTo), segment.SyncDir(filepath.Dir(s.shareTo)))
}
