package wal

import (
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"
)

// ref says where an entry is stored, and whether it is durable.
type ref struct {
	segment *segment // nil until its frame is synced; then the entry is in the tail
	offset  int64    // of its record in the segment
	size    int64    // of its record
	term    uint64
	lsn     uint64 // the entry is durable when the wal has synced this frame
}

// Entry is an entry of a group's log. The caller defines the meaning of Type.
type Entry struct {
	Index, Term uint64
	Type        uint8
	Data        []byte
	Extensions  []byte
}

// ErrNoEntry says that the log does not hold the entry.
var ErrNoEntry = errors.New("the log does not have this entry")

// GroupLog is the part of one group in the write-ahead log: its entries, and a few keys with values.
type GroupLog struct {
	ID  uint16
	wal *Log

	mu          sync.Mutex // guards what follows; taken before wal.mu, never after it
	first       uint64     // index of refs[0]; of the next entry if there is none
	refs        []ref
	tail        []tailEntry // the newest entries, ending at the last index
	tailBytes   int64
	tailDropped int    // entries trimmed since the tail was last copied
	lastLSN     uint64 // frame of the newest record of this group
	snapshot    uint64 // index of the group's newest snapshot
	fresh       int64  // bytes of entries above snapshot
	kv          map[string][]byte
	kept        uint64 // while a snapshot at this index is being sent, the entries after it are kept
	keptUntil   time.Time
	onDamage    func(error) // called when an entry can not be read; nil while the group is being opened
	broken      error       // the last error that was reported
	rotten      bool        // an entry could not be read
}

func NewGroupLog(id uint16, w *Log) *GroupLog {
	return &GroupLog{ID: id, wal: w, first: 1, kv: map[string][]byte{}}
}

// First returns the index of the first entry, 0 if there is none.
func (l *GroupLog) First() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.refs) == 0 {
		return 0
	}
	return l.first
}

// Last returns the index of the last entry, 0 if there is none.
func (l *GroupLog) Last() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.last()
}

// Start returns the index of the first entry, or of the next one if there is none.
func (l *GroupLog) Start() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.first
}

// last returns the last index, 0 if there is no entry. l.mu is held.
func (l *GroupLog) last() uint64 {
	if len(l.refs) == 0 {
		return 0
	}
	return l.first + uint64(len(l.refs)) - 1
}

// Append adds entries to the pending frame, and returns the number of that frame. An entry with the index of an older
// one replaces that entry and all after it.
func (l *GroupLog) Append(entries []Entry) (lsn uint64) {
	l.mu.Lock()
	for i := range entries {
		l.appendEntry(&entries[i])
	}
	lsn = l.lastLSN
	l.trimTail()
	l.mu.Unlock()
	l.wal.Kick()
	return lsn
}

// Wait returns when the frame is durable.
func (l *GroupLog) Wait(lsn uint64) error { return l.wal.Wait(lsn) }

// Crowded reports whether too many bytes wait for the disk, so that Append must wait, too.
func (l *GroupLog) Crowded() bool { return l.wal.crowded() }

// appendEntry puts one entry into the index, the tail and the pending frame. l.mu is held.
func (l *GroupLog) appendEntry(e *Entry) {
	l.makeRoom(e.Index)
	lsn, size := l.wal.addEntry(recordEntry, l, e, 0)
	l.refs = append(l.refs, ref{size: size, term: e.Term, lsn: lsn})
	l.pushTail(e)
	l.lastLSN = lsn
	if e.Index > l.snapshot {
		l.fresh += size
	}
}

// makeRoom makes index the next one. A lower index drops the entries from there on. A higher one follows a snapshot,
// and drops all. l.mu is held.
func (l *GroupLog) makeRoom(index uint64) {
	switch next := l.first + uint64(len(l.refs)); {
	case index < l.first || index > next:
		l.cutSuffix(l.first)
		l.first = index
	case index < next:
		l.cutSuffix(index)
	}
}

// cutSuffix forgets the entries from index on. l.mu is held.
func (l *GroupLog) cutSuffix(index uint64) {
	keep := int(index - l.first)
	for i := keep; i < len(l.refs); i++ {
		l.forget(l.first+uint64(i), &l.refs[i])
	}
	for n := len(l.refs) - keep; n > 0 && len(l.tail) > 0; n-- {
		e := &l.tail[len(l.tail)-1]
		l.tailBytes -= entrySize(&e.Entry)
		*e = tailEntry{}
		l.tail = l.tail[:len(l.tail)-1]
	}
	l.refs = l.refs[:keep]
}

// cutPrefix forgets the entries below index. l.mu is held.
func (l *GroupLog) cutPrefix(index uint64) {
	n := int(index - l.first)
	for i := range n {
		l.forget(l.first+uint64(i), &l.refs[i])
	}
	l.refs = append([]ref(nil), l.refs[n:]...)
	l.first = index
	for len(l.tail) > len(l.refs) {
		l.dropTailFront()
	}
}

func (l *GroupLog) forget(index uint64, r *ref) {
	if r.segment != nil {
		r.segment.removeEntry(r.size)
	}
	if index > l.snapshot {
		l.fresh -= r.size
	}
	*r = ref{}
}

// DeleteRange drops the first or the last entries of the log.
func (l *GroupLog) DeleteRange(lo, hi uint64) error {
	l.mu.Lock()
	last := l.last()
	lo, hi = max(lo, l.first), min(hi, last)
	if len(l.refs) == 0 || lo > hi {
		l.mu.Unlock()
		return nil
	}
	if lo > l.first && hi < last {
		l.mu.Unlock()
		return fmt.Errorf("delete %d to %d from the middle of %d to %d", lo, hi, l.first, last)
	}
	// The last entries must be durably dropped: otherwise a crash could bring them back after a later append.
	if hi == last {
		l.cutSuffix(lo)
		l.lastLSN = l.wal.addIndex(recordSuffix, l, lo)
	} else {
		l.cutPrefix(hi + 1)
		l.lastLSN = l.wal.addIndex(recordPrefix, l, hi+1)
	}
	lsn := l.lastLSN
	l.mu.Unlock()
	l.wal.Kick()
	if hi == last {
		return l.wal.Wait(lsn)
	}
	return nil
}

// Report passes on why an entry could not be read, or other damage that stops the group. It returns false if OnDamage
// has set no function, as while the group is being opened.
func (l *GroupLog) Report(damage error) bool {
	l.mu.Lock()
	onDamage := l.onDamage
	l.broken = damage
	l.mu.Unlock()
	if onDamage != nil {
		onDamage(damage)
	}
	return onDamage != nil
}

// OnDamage sets the function that is called when an entry can not be read. If it is nil, Unreadable returns the error.
func (l *GroupLog) OnDamage(onDamage func(error)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.onDamage, l.broken, l.rotten = onDamage, nil, false
}

// Unreadable returns the last error that was reported since OnDamage, nil if there is none.
func (l *GroupLog) Unreadable() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.broken
}

// Get returns an entry from memory, or reads it from disk and checks it.
func (l *GroupLog) Get(index uint64, out *Entry) error {
	l.mu.Lock()
	r, ok := l.at(index)
	if !ok {
		l.mu.Unlock()
		return ErrNoEntry
	}
	if back := l.last() - index; back < uint64(len(l.tail)) {
		*out = l.tail[len(l.tail)-1-int(back)].Entry
		l.mu.Unlock()
		return nil
	}
	l.mu.Unlock()
	err := l.read(index, r, out)
	if err == nil {
		return nil
	}
	// The segment may have been reused since the lock was released; then the entry is no longer in the log.
	l.mu.Lock()
	now, ok := l.at(index)
	l.mu.Unlock()
	if !ok || now.lsn != r.lsn {
		return ErrNoEntry
	}
	if now.segment != r.segment {
		return l.Get(index, out) // it was copied meanwhile: see copyForward
	}
	l.mu.Lock()
	l.rotten = true
	l.mu.Unlock()
	return fmt.Errorf("entry %d of group %d in %s at %d: %w", index, l.ID, r.segment.path, r.offset, err)
}

// at returns the place of an entry. l.mu is held.
func (l *GroupLog) at(index uint64) (ref, bool) {
	if index < l.first || index-l.first >= uint64(len(l.refs)) {
		return ref{}, false
	}
	return l.refs[index-l.first], true
}

func (l *GroupLog) read(index uint64, r ref, out *Entry) error {
	if r.segment == nil || r.size > maxRecordBytes {
		return fmt.Errorf("%w: no location on disk", ErrDamaged)
	}
	buf := make([]byte, r.size)
	if _, err := r.segment.file.ReadAt(buf, r.offset); err != nil {
		return err
	}
	rec, err := parseRecord(buf)
	if err != nil {
		return err
	}
	if (rec.kind != recordEntry && rec.kind != recordCopy) || rec.group != l.ID {
		return fmt.Errorf("%w: found another record there", ErrDamaged)
	}
	if err := parseEntry(rec.body, out); err != nil {
		return err
	}
	if out.Index != index || out.Term != r.term {
		return fmt.Errorf("%w: found entry %d of term %d there", ErrDamaged, out.Index, out.Term)
	}
	return nil
}

// place records where a synced entry is stored, unless the entry was dropped or replaced meanwhile.
func (l *GroupLog) place(p placement, s *segment) {
	if r, ok := l.at(p.index); ok && r.lsn == p.lsn {
		if r.segment != nil {
			r.segment.removeEntry(r.size)
		}
		s.addEntry(r.size)
		at := &l.refs[p.index-l.first]
		at.segment, at.offset = s, p.offset
	}
}

// Durable returns the highest index up to limit that is synced on this node.
func (l *GroupLog) Durable(limit uint64) uint64 {
	synced := l.wal.synced.Load()
	l.mu.Lock()
	defer l.mu.Unlock()
	limit = min(limit, l.first+uint64(len(l.refs))-1)
	for limit >= l.first && l.refs[limit-l.first].lsn > synced {
		limit--
	}
	return limit
}

// TermOf returns the term of an entry, 0 if it is not in the log.
func (l *GroupLog) TermOf(index uint64) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	r, _ := l.at(index)
	return r.term
}

// Compare compares the end of this log with an entry, as Raft does for votes. more says that this log has more, same
// that it ends with that entry.
func (l *GroupLog) Compare(index, term uint64) (more, same bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	last := l.last()
	r, _ := l.at(last)
	return r.term > term || r.term == term && last > index, r.term == term && last == index
}

// WaitDurable returns when an entry is synced on this node, or with an error when the log was closed before.
func (l *GroupLog) WaitDurable(index uint64) error {
	l.mu.Lock()
	r, ok := l.at(index)
	l.mu.Unlock()
	if !ok {
		return l.wal.Failed() // a snapshot has it, so it is durable
	}
	return l.wal.Wait(r.lsn)
}

// NewestFrame returns the number of the frame with the group's newest record.
func (l *GroupLog) NewestFrame() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lastLSN
}

// Snapshotted notes that a snapshot is durable, and drops old entries. It keeps some of them for followers that lag.
func (l *GroupLog) Snapshotted(index uint64) {
	l.mu.Lock()
	l.noteSnapshot(index)
	cut, kept := l.first+uint64(len(l.refs)), int64(0)
	for cut > l.first && kept+l.refs[cut-1-l.first].size <= l.wal.trailing {
		cut--
		kept += l.refs[cut-l.first].size
	}
	cut = min(cut, index+1)
	if time.Now().Before(l.keptUntil) {
		cut = min(cut, l.kept+1)
	}
	first := l.first
	l.mu.Unlock()
	if cut > first {
		_ = l.DeleteRange(first, cut-1) // the first entries: that never fails
	}
}

// KeepAfter keeps the entries after an index from being dropped, for some time.
func (l *GroupLog) KeepAfter(index uint64, lasts time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if now.After(l.keptUntil) || index < l.kept {
		l.kept = index
	}
	l.keptUntil = now.Add(lasts)
}

// Begin sets the newest snapshot of a group whose log was just opened.
func (l *GroupLog) Begin(snapshot uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.noteSnapshot(snapshot)
}

// noteSnapshot sets the newest snapshot, and counts the bytes of the entries after it. l.mu is held.
func (l *GroupLog) noteSnapshot(index uint64) {
	l.snapshot, l.fresh = max(l.snapshot, index), 0
	for i := range l.refs {
		if l.first+uint64(i) > l.snapshot {
			l.fresh += l.refs[i].size
		}
	}
}

// Uncovered returns the bytes of entries after the newest snapshot.
func (l *GroupLog) Uncovered() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.fresh
}

// BytesAfter returns the bytes of the entries after an index.
func (l *GroupLog) BytesAfter(index uint64) (bytes int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := len(l.refs) - 1; i >= 0 && l.first+uint64(i) > index; i-- {
		bytes += l.refs[i].size
	}
	return bytes
}

// state returns the group's state for the beginning of a new segment, as of the last synced frame.
func (l *GroupLog) state() groupState {
	synced := l.wal.synced.Load()
	l.mu.Lock()
	defer l.mu.Unlock()
	s := groupState{first: l.first, kv: make(map[string][]byte, len(l.kv))}
	n := len(l.refs)
	for n > 0 && l.refs[n-1].lsn > synced {
		n--
	}
	s.entries = uint64(n)
	maps.Copy(s.kv, l.kv)
	return s
}
