package wal

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
)

// recovery reads the log at start. Frames are numbered without gaps, and a frame is written only after the one before
// it was synced. So an invalid frame is the end of the log if no valid frame follows anywhere. If one follows, it is
// damage: see gaps.
type recovery struct {
	w        *Log
	expected uint64   // number of the next frame; 0 before the first
	groups   []uint16 // groups with records in the newest valid frame
	in       *segment // the segment of that frame
	damage   error    // damaged bytes since the last valid frame
	gaps     gaps

	used    int             // segments up to the last one that was written to, and at least 1
	last    int64           // where the newest valid frame begins
	present map[uint16]bool // groups with records in the segment of that frame
}

func newRecovery(w *Log) *recovery {
	return &recovery{w: w, gaps: gaps{suspects: map[uint16]*gap{}}, used: 1, present: map[uint16]bool{}}
}

// replay reads all segments, and changes none. missing is why the log lacks its end, or nil.
func (r *recovery) replay(missing error) error {
	w := r.w
	w.offset = segmentHeaderSize
	for i, s := range w.segments {
		end, err := r.segment(s)
		if err != nil {
			return fmt.Errorf("%s: %w", s.path, err)
		}
		if end > segmentHeaderSize { // otherwise it was prepared, and not used before the crash
			r.used, w.offset = i+1, end
		}
	}
	if missing != nil {
		r.damage = missing
	}
	r.finish()
	return nil
}

// rewriteLastFrame makes the newest frame durable. The process may have been killed before its sync, or that sync may have
// failed. The frame is then only in the page cache, and after a failure a sync alone would not write it.
func (r *recovery) rewriteLastFrame() error {
	s := r.w.current()
	if r.in != s {
		return nil
	}
	frame := make([]byte, r.w.offset-r.last)
	_, err := s.file.ReadAt(frame, r.last)
	if err == nil {
		_, err = s.file.WriteAt(frame, r.last)
	}
	if err == nil {
		err = s.file.Sync()
	}
	if err != nil {
		return fmt.Errorf("write the last frame of %s again: %w", s.path, err)
	}
	return nil
}

// restate adds the state of each group that the last segment does not begin with, because the group counted as damaged
// then. Its term and vote would otherwise go with the earlier segments.
func (r *recovery) restate() {
	for _, id := range slices.Sorted(maps.Keys(r.w.groups)) {
		if !r.present[id] {
			st := r.w.groups[id].state()
			f := r.w.pending(recordHeaderSize, id)
			f.buf = appendStateRecord(f.buf, id, st, slices.Sorted(maps.Keys(st.kv)))
		}
	}
}

// segment replays a segment, and returns where its last valid frame ends.
func (r *recovery) segment(s *segment) (int64, error) {
	if s.damage != nil {
		r.damage = s.damage
	}
	if s.header != nil {
		r.damage, s.damage = s.header, s.header
		return s.size, nil // the segment is never written to again
	}
	buf := make([]byte, s.size)
	if _, err := s.file.ReadAt(buf, 0); err != nil {
		return 0, fmt.Errorf("read: %w", err)
	}
	end := int64(segmentHeaderSize)
	for at := end; at < s.size; {
		sequence, payload, err := parseFrame(buf[at:], s.salt)
		if err != nil {
			next, ok := nextFrame(buf, at, s.salt)
			if !ok {
				break
			}
			s.damage = fmt.Errorf("%w: %s: bytes at %d fail their checksum although the frame at %d was synced after them", ErrDamaged, s.path, at, next)
			r.damage, at = s.damage, next
			continue
		}
		if err := r.next(s, at, sequence, payload); err != nil {
			return 0, fmt.Errorf("frame %d at %d: %w", sequence, at, err)
		}
		at += frameSize(len(payload))
		end = min(at, s.size)
	}
	return end, nil
}

// nextFrame returns the next valid frame after an invalid one.
func nextFrame(buf []byte, at int64, salt uint64) (int64, bool) {
	for i := at + frameAlign; i+frameHeaderSize <= int64(len(buf)); i += frameAlign {
		if _, _, err := parseFrame(buf[i:], salt); err == nil {
			return i, true
		}
	}
	return 0, false
}

// next replays a valid frame. First it finds out whether frames before it are lost.
func (r *recovery) next(s *segment, at int64, sequence uint64, payload []byte) error {
	if missing := r.expected != 0 && sequence != r.expected; missing || r.expected == 0 && r.damage != nil {
		why := r.damage
		if why == nil {
			why = fmt.Errorf("%w: %s: frames %d to %d are missing or fail their checksum", ErrDamaged, r.in.path, r.expected, sequence-1)
			r.in.damage = why
		}
		r.lose(sequence, payload, why)
	}
	if r.in != s {
		clear(r.present)
	}
	r.damage, r.in, r.last, r.expected, r.groups = nil, s, at, sequence+1, r.groups[:0]
	return r.frame(s, at+frameHeaderSize, payload)
}

// lose notes that frames before this one are lost. Each frame names the groups with records in the frame before it. So
// if only one frame is lost, it is known which groups lost records.
func (r *recovery) lose(sequence uint64, payload []byte, why error) {
	if groups, ok := groupsBefore(payload); ok && r.expected != 0 && sequence == r.expected+1 {
		g := r.gaps.open(r.expected, sequence-1, why)
		for _, id := range groups {
			r.suspect(id, g)
		}
		return
	}
	r.loseAny(r.expected, sequence-1, why)
}

// loseAny notes that frames are lost, and that any group may have had records in them.
func (r *recovery) loseAny(from, to uint64, why error) {
	g := r.gaps.open(from, to, why)
	g.all = map[uint16]bool{}
	for id := range r.w.groups {
		r.suspect(id, g)
	}
}

// suspect forgets the entries of a group that may have lost records, so that its later records are skipped.
func (r *recovery) suspect(id uint16, g *gap) {
	if l, known := r.w.groups[id]; known {
		l.cutSuffix(l.first)
		delete(r.w.groups, id)
	}
	if r.gaps.suspects[id] == nil {
		r.gaps.suspects[id] = g
	}
}

// groupsBefore returns the groups with records in the frame before the one with this payload.
func groupsBefore(payload []byte) ([]uint16, bool) {
	for len(payload) > 0 {
		rec, err := parseRecord(payload)
		if err != nil {
			return nil, false
		}
		if rec.kind == recordBefore {
			groups, err := parseGroups(rec.body)
			return groups, err == nil
		}
		payload = payload[rec.size:]
	}
	return nil, false
}

func (r *recovery) frame(s *segment, base int64, payload []byte) error {
	for at := 0; at < len(payload); {
		rec, err := parseRecord(payload[at:])
		if err != nil {
			return err
		}
		if err := r.record(s, base+int64(at), rec); err != nil {
			return fmt.Errorf("record of group %d at %d: %w", rec.group, base+int64(at), err)
		}
		at += rec.size
	}
	return nil
}

func (r *recovery) record(s *segment, at int64, rec record) error {
	switch rec.kind {
	case recordBefore:
		_, err := parseGroups(rec.body)
		return err
	case recordResolved:
		return r.resolve(rec.body)
	case recordDropped:
		r.groups = append(r.groups, rec.group)
		r.gaps.dropped(rec.group)
		r.w.dropped.Store(true)
		if l, known := r.w.groups[rec.group]; known {
			l.cutSuffix(l.first)
			delete(r.w.groups, rec.group)
		}
		return nil
	}
	r.groups, r.present[rec.group] = append(r.groups, rec.group), true
	if r.gaps.isSuspect(rec.group) {
		return nil
	}
	l, known := r.w.groups[rec.group]
	if !known {
		l = NewGroupLog(rec.group, r.w)
		r.w.groups[rec.group] = l
	}
	return l.replay(s, at, rec, known)
}

func (r *recovery) resolve(body []byte) error {
	if len(body) != 16 {
		return fmt.Errorf("%w: record has %d bytes, want 16", ErrDamaged, len(body))
	}
	r.gaps.resolve(binary.LittleEndian.Uint64(body), binary.LittleEndian.Uint64(body[8:]))
	return nil
}

// finish notes lost frames at the end of the log, and entries that are missing though a segment's state lists them.
func (r *recovery) finish() {
	w := r.w
	if r.damage != nil {
		// It is not known how many frames are lost. Skip enough numbers, so that the next start finds the gap, too.
		r.expected = max(r.expected, 1)
		lost := r.expected
		r.expected += lostFrames
		r.loseAny(lost, r.expected-1, r.damage)
	}
	if r.expected > 0 {
		w.sequence = r.expected - 1
		w.synced.Store(w.sequence)
	}
	for id, l := range w.groups {
		for i := range l.refs {
			if l.refs[i].segment == nil {
				why := fmt.Errorf("%w: %s is missing: entry %d of group %d is in none of the log's segments",
					ErrDamaged, w.segmentPath(w.segments[0].number-1), l.first+uint64(i), id)
				r.suspect(id, r.gaps.open(0, 0, why))
				break
			}
		}
	}
	w.before = sortedGroups(r.groups)
	w.gaps = r.gaps
}

// replay applies a record to its group. known is false for the first record of a group: only then does a state record
// count.
func (l *GroupLog) replay(s *segment, at int64, rec record, known bool) error {
	switch rec.kind {
	case recordEntry, recordCopy:
		return l.replayEntry(s, at, rec)
	case recordSuffix, recordPrefix:
		index, err := parseIndex(rec.body)
		if err != nil {
			return err
		}
		l.replayCut(rec.kind, index)
	case recordKeyVal:
		key, val, err := parseKeyVal(rec.body)
		if err != nil {
			return err
		}
		l.kv[key] = val
	case recordState:
		st, err := parseState(rec.body)
		if err == nil && !known {
			l.first, l.refs, l.kv = st.first, make([]ref, st.entries), st.kv
		}
		return err
	default:
		return fmt.Errorf("%w: record kind %d", ErrVersion, rec.kind)
	}
	return nil
}

func (l *GroupLog) replayEntry(s *segment, at int64, rec record) error {
	var e Entry
	if err := parseEntry(rec.body, &e); err != nil {
		return err
	}
	place := ref{segment: s, offset: at, size: int64(rec.size), term: e.Term}
	if rec.kind == recordEntry {
		l.makeRoom(e.Index)
		l.refs = append(l.refs, place)
		l.fresh += place.size
		s.addEntry(place.size)
		return nil
	}
	if old, ok := l.at(e.Index); ok && (old.segment == nil || old.term == e.Term) {
		if old.segment != nil {
			old.segment.removeEntry(old.size)
		}
		s.addEntry(place.size)
		l.fresh += place.size - old.size
		l.refs[e.Index-l.first] = place
	}
	return nil
}

func (l *GroupLog) replayCut(kind recordKind, index uint64) {
	if index < l.first || index > l.first+uint64(len(l.refs)) {
		return // these entries were dropped already
	}
	if kind == recordSuffix {
		l.cutSuffix(index)
	} else {
		l.cutPrefix(index)
	}
}
