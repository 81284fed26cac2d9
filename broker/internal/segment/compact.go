package segment

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/cespare/xxhash/v2"
)

// NoSlot is the slot of a topic that is in no table.
const NoSlot = ^uint32(0)

// Compact copies some records of the segment into a new segment in dir, and seals that.
func (s *Segment) Compact(dir string, records []Span, slotOf func(topic string) uint32) (*Segment, error) {
	return s.Rewrite(dir, records, slotOf, nil)
}

// Rewrite is [Segment.Compact] that stores what edit returns for each record. If the copy would be the very file that
// has the records, it writes nothing and returns nil. A nil edit turns both off.
func (s *Segment) Rewrite(dir string, records []Span, slotOf func(topic string) uint32, edit func(r *Record, raw []byte) []byte) (_ *Segment, err error) {
	if edit != nil && s.wouldReproduce(records, edit) {
		return nil, nil
	}
	next := &Segment{First: s.First, Final: s.Final, Checksum: s.Checksum, Compared: true, Index: &Index{}}
	out, err := createCopy(filepath.Join(dir, Name(s.First)+".tmp"))
	if err != nil {
		return nil, err
	}
	defer out.discard()
	keys, err := next.fill(out, records, slotOf, edit)
	if err != nil {
		return nil, err
	}
	path := filepath.Join(dir, compactedName(s.First, s.Final, out.hash.Sum64()))
	if edit != nil && len(records) > 0 && path == records[0].Segment.Path { // the caller would remove that file as the old one
		return nil, nil
	}
	next.Path, next.Size = path, out.size
	defer func() {
		if err != nil {
			Remove(path)
		}
	}()
	err = out.commit(path)
	if err != nil {
		return nil, err
	}
	next.Index, err = next.seal(keys)
	if err != nil {
		return nil, err
	}
	next.File, err = os.OpenFile(path, os.O_RDWR, 0o600)
	return next, err
}

// wouldReproduce reports whether the records are a whole compacted segment with this one's range, and edit changes none.
// It leaves a record that cannot be read to the copy.
func (s *Segment) wouldReproduce(records []Span, edit func(r *Record, raw []byte) []byte) bool {
	if len(records) == 0 {
		return false
	}
	source := records[0].Segment
	if !source.Sparse() || source.First != s.First || source.Final != s.Final || source.Len() != len(records) {
		return false
	}
	for _, w := range records {
		raw, r, err := w.Raw()
		if err != nil || w.Segment != source || !bytes.Equal(edit(r, raw), raw) {
			return false
		}
	}
	return true
}

// fill writes records to the copy of a new segment, and indexes them. It returns the keys of their topics by slot.
func (s *Segment) fill(out *segmentCopy, records []Span, slotOf func(topic string) uint32, edit func(r *Record, raw []byte) []byte) (map[uint32]topicKey, error) {
	if len(records) > 0 {
		n := len(records)
		s.offsets, s.owners, s.times, s.positions = make([]byte, 0, 4*n), make([]byte, 0, 4*n), make([]byte, 0, 8*n), make([]byte, 0, 4*n)
	}
	keys := map[uint32]topicKey{}
	err := out.append(appendHead(nil, flagsCompacted, s.First))
	if err != nil {
		return nil, err
	}
	for _, w := range records {
		raw, r, err := w.Raw()
		if err != nil {
			return nil, err
		}
		if edit != nil {
			raw = edit(r, raw)
		}
		slot, name := slotOf(r.Topic), r.Topic
		if slot == NoSlot {
			name = "" // the topic was forgotten in the meantime
		}
		if known, ok := keys[slot]; !ok || known.hash != xxhash.Sum64String(name) {
			keys[slot] = keyOf(slot, name)
		}
		s.positions = binary.LittleEndian.AppendUint32(s.positions, uint32(w.Position-s.First))
		s.add(slot, uint32(out.size), r.Time)
		err = out.append(raw)
		if err != nil {
			return nil, err
		}
	}
	return keys, nil
}

// compactedName returns the name of a compacted segment. Replicas compact at different times, so the name contains a
// hash of the content. Then files with the same name are the same at all replicas, and a replica can receive such a
// file although it has its own. The final position counts too, since merging can change it and leave the content the same.
func compactedName(first, final, hash uint64) string {
	return fmt.Sprintf("%s-%016x%s", strings.TrimSuffix(Name(first), Suffix), hash^final, Suffix)
}
