package segment

import (
	"errors"
	"fmt"
	"os"

	"github.com/pushd/pushd/protocol/durable"
)

// Span is the place of a record in the file of a segment.
type Span struct {
	Segment  *Segment
	Position uint64
	From, To int64
}

// Span returns the place of record i.
//
//go:noinline
func (s *Segment) Span(i int) Span {
	return guarded(s.Index, func(x *Index) Span {
		to := s.Size
		if i+1 < x.Len() {
			to = int64(x.number(x.offsets, i+1))
		}
		return Span{s, s.First + x.relative(i), int64(x.number(x.offsets, i)), to}
	})
}

// Size returns the record's length in bytes.
func (w Span) Size() int64 { return w.To - w.From }

// Read returns the record, if it has been written and is not damaged.
func (w Span) Read() (*Record, error) {
	_, r, err := w.Raw()
	return r, err
}

// Raw returns the bytes of the record, too.
func (w Span) Raw() ([]byte, *Record, error) {
	if w.Size() < 0 || w.Size() > fullBytes {
		return nil, nil, fmt.Errorf("%s: the index gives the record at %d a size of %d: %w", w.Segment.Path, w.From, w.Size(), ErrDamaged)
	}
	b := make([]byte, w.Size())
	if _, err := w.Segment.File.ReadAt(b, w.From); err != nil {
		if !errors.Is(err, os.ErrClosed) { // the file is too short, or the disk failed
			err = errors.Join(err, ErrDamaged)
		}
		return nil, nil, fmt.Errorf("read %s at %d: %w", w.Segment.Path, w.From, err)
	}
	r, n, err := DecodeRecord(b)
	if err == nil && (n != len(b) || r.Position != w.Position) {
		err = ErrDamaged
	}
	if err != nil {
		return nil, nil, fmt.Errorf("%s at %d: %w", w.Segment.Path, w.From, err)
	}
	return b, r, nil
}

// Overwrite repairs a damaged record with the bytes of another replica.
func (w Span) Overwrite(raw []byte) error {
	r, n, err := DecodeRecord(raw)
	if err != nil || n != len(raw) || r.Position != w.Position {
		return fmt.Errorf("another replica's record at position %d: %w", w.Position, ErrDamaged)
	}
	if w.Size() != int64(len(raw)) {
		return fmt.Errorf("the record at position %d has %d bytes here and %d elsewhere: %w", w.Position, w.Size(), len(raw), ErrDamaged)
	}
	if _, err := w.Segment.File.WriteAt(raw, w.From); err != nil {
		return fmt.Errorf("repair %s: %w", w.Segment.Path, err)
	}
	if err := durable.Sync(w.Segment.File); err != nil {
		return fmt.Errorf("repair %s: %w", w.Segment.Path, err)
	}
	w.Segment.Damaged.Store(false)
	_, err = w.Read()
	return err
}
