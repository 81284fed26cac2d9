package replica

import (
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/command"
	"github.com/pushd/pushd/broker/internal/segment"
	"github.com/pushd/pushd/protocol/wire"
)

// lineage is a partition's replicated record of its splits. It is immutable, and zero before the first freeze.
type lineage struct {
	modulus uint16              // see [catalog.Shard]
	shared  uint64              // up to this position, segments may have records of other partitions' topics
	freeze  command.SplitStep   // the attempt in progress; zero if there is none
	commits []command.SplitStep // one per child, oldest first
}

func (l *lineage) isFrozen() bool { return l.freeze.Attempt != 0 }

// isSeedOf reports whether the state is a frozen parent's that a partition starts from.
func (l *lineage) isSeedOf(id uint16) bool { return l.isFrozen() && l.freeze.Child == id }

// isUsed reports whether a snapshot has to include the lineage.
func (l *lineage) isUsed() bool { return l.modulus != 0 || l.isFrozen() }

// changesLineage reports whether a frozen partition applies an entry. Policies must not wait for a split, and a lost
// quorum cannot finish one, so both cancel the attempt.
func changesLineage(kind command.Kind) bool {
	return kind == command.Split || kind == command.SetPolicies || kind == command.LoseQuorum
}

// after returns the lineage after such an entry. step is zero unless the entry is a split.
func (l *lineage) after(step command.SplitStep, index, position uint64) *lineage {
	next := *l
	next.freeze = command.SplitStep{}
	switch {
	case step.Modulus <= l.modulus:
	case step.Phase == command.SplitFreeze:
		step.Position, step.Attempt = position, index
		next.freeze = step
	case step.Phase == command.SplitCommit && l.isFrozen() && step.Attempt == l.freeze.Attempt:
		next.modulus, next.shared, next.commits = step.Modulus, position, append(slices.Clone(l.commits), step)
	case step.Phase == command.SplitForce:
		next.modulus, next.shared = step.Modulus, position
	}
	return &next
}

func (l *lineage) splits() (list []catalog.Split) {
	for _, step := range l.commits {
		list = append(list, step.Split)
	}
	return list
}

// partitions returns the least partition count that includes all children.
func (l *lineage) partitions() int {
	if n := len(l.commits); n > 0 {
		return int(l.commits[n-1].Child) + 1
	}
	return 0
}

func (l *lineage) appendTo(b []byte) []byte {
	if !l.isUsed() {
		return b
	}
	b = wire.AppendUvarints(l.freeze.Append(b), uint64(l.modulus), l.shared, uint64(len(l.commits)))
	for _, step := range l.commits {
		b = step.Append(b)
	}
	return b
}

func readLineage(r *wire.BinaryReader) *lineage {
	l := &lineage{freeze: command.ReadSplitStep(r), modulus: uint16(r.Uvarint()), shared: r.Uvarint()}
	for range r.Count(catalog.MaxPartitions, 5) {
		l.commits = append(l.commits, command.ReadSplitStep(r))
	}
	return l
}

// SplitSurvey finds the committed splits of a stopped replica, from its snapshot and log. The zero value is ready.
type SplitSurvey struct {
	lineage  lineage
	segments []snapshotSegment
}

// Restore reads a snapshot's state.
func (s *SplitSurvey) Restore(state io.Reader) error {
	section, err := stateSection(state)
	if err != nil {
		return err
	}
	p := New(Options{Catalog: func() *catalog.Catalog { return &catalog.Catalog{} }})
	s.segments, err = p.decodeState(section)
	s.lineage = *p.lineage.Load()
	return err
}

// CheckFiles returns the damage that [Replica.Restore] would find among the segments in a directory. It changes nothing.
func (s *SplitSurvey) CheckFiles(dir string) error {
	var missing []snapshotSegment
	for _, k := range s.segments {
		err := segment.Check(filepath.Join(dir, k.name), k.size)
		if errors.Is(err, fs.ErrNotExist) {
			missing = append(missing, k)
		} else if err != nil {
			return err
		}
	}
	return (&Replica{dir: dir}).checkMissing(missing, false)
}

// Apply reads a log entry.
func (s *SplitSurvey) Apply(index uint64, entry []byte) {
	if c, err := command.Decode(entry, nil); err == nil && changesLineage(c.Kind) {
		s.lineage = *s.lineage.after(c.Split, index, 0)
	}
}

// Splits returns the splits found, oldest first.
func (s *SplitSurvey) Splits() []catalog.Split { return s.lineage.splits() }
