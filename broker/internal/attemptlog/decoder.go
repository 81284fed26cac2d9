package attemptlog

import "encoding/binary"

// decoder reads fields in order. After a malformed one, it returns zero values.
type decoder struct {
	rest   []byte
	failed bool
}

func (d *decoder) uint() uint64 {
	v, n := binary.Uvarint(d.rest)
	d.skip(n)
	return v
}

func (d *decoder) int() int64 {
	v, n := binary.Varint(d.rest)
	d.skip(n)
	return v
}

// paddedInt also reports whether [padVarint] has lengthened the number.
func (d *decoder) paddedInt() (v int64, padded bool) {
	from := d.rest
	v = d.int()
	size := len(from) - len(d.rest)
	return v, size > 1 && from[size-1] == 0
}

func (d *decoder) text() (text []byte) {
	size := d.uint()
	if size > uint64(len(d.rest)) {
		d.rest, d.failed = nil, true
		return nil
	}
	text, d.rest = d.rest[:size], d.rest[size:]
	return text
}

// skip passes a number of n bytes, as package binary counts them.
func (d *decoder) skip(n int) {
	if n <= 0 {
		d.rest, d.failed = nil, true
		return
	}
	d.rest = d.rest[n:]
}

// done reports whether the input consisted of exactly the fields that were read.
func (d *decoder) done() bool { return !d.failed && len(d.rest) == 0 }
