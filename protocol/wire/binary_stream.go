package wire

import "io"

// streamBytes is how much a reader of a stream reads ahead.
const streamBytes = 1 << 20

// NewStreamReader returns a reader of the next size bytes of a source, of which it holds about a MiB at a time.
// [BinaryReader.Rest] returns only those, but is empty only at the end. Results stay valid.
func NewStreamReader(source io.Reader, size int64) *BinaryReader {
	return &BinaryReader{stream: &stream{source: source, left: size}}
}

type stream struct {
	source io.Reader
	left   int64 // bytes that have not been read from it
	err    error
}

// readOn reports whether it has read more of a stream, so that at least n bytes are at hand.
func (r *BinaryReader) readOn(n uint64) bool {
	s := r.stream
	if s == nil || s.left == 0 || n > r.remaining() {
		return false
	}
	more := min(s.left, max(int64(n), streamBytes))
	next := make([]byte, int64(len(r.rest))+more)
	_, s.err = io.ReadFull(s.source, next[copy(next, r.rest):])
	if s.err != nil {
		r.fail()
		return false
	}
	r.rest, s.left = next, s.left-more
	return true
}

// remaining returns how many bytes of the input have not been decoded.
func (r *BinaryReader) remaining() uint64 {
	if r.stream == nil {
		return uint64(len(r.rest))
	}
	return uint64(len(r.rest)) + uint64(r.stream.left)
}
