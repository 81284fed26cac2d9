package segment

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
)

const windowBytes = 1 << 20 // that a window reads at once, unless a record is larger

// window reads a segment from front to back through one buffer, since a small node has no memory for the whole file.
// Each result is valid until the next call.
type window struct {
	file io.ReaderAt
	size int64 // of the segment

	from  int64 // where bytes begin in the file
	bytes []byte
}

// read returns n bytes at an offset, which is not before that of an earlier call.
func (w *window) read(at, n int64) ([]byte, error) {
	if at+n > w.size {
		return nil, ErrDamaged
	}
	if at+n > w.from+int64(len(w.bytes)) {
		length := int(min(max(n, windowBytes), w.size-at))
		w.from, w.bytes = at, slices.Grow(w.bytes[:0], length)[:length]
		_, err := w.file.ReadAt(w.bytes, at)
		if err != nil {
			return nil, fmt.Errorf("it has less than %d bytes: %w", w.size, errors.Join(err, ErrDamaged))
		}
	}
	return w.bytes[at-w.from:][:n], nil
}

// record returns the record at an offset, and its bytes.
func (w *window) record(at int64) (raw []byte, r *Record, err error) {
	head, err := w.read(at, RecordHead)
	if err != nil {
		return nil, nil, err
	}
	raw, err = w.read(at, RecordHead+int64(binary.LittleEndian.Uint32(head)))
	if err != nil {
		return nil, nil, err
	}
	r, _, err = DecodeRecord(raw)
	return raw, r, err
}
