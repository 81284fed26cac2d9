package wire

import (
	"bytes"
	"compress/flate"
	"io"
	"sync"
)

// Version 5 of a cursor is version 4 with its body compressed by DEFLATE (RFC 1951). A split copies the positions of a
// partition to its children, so the body mostly repeats itself.

const maxUnpackedBytes = 128 << 10 // enough for a position with a start per selector and partition

var packers = sync.Pool{New: func() any {
	w, _ := flate.NewWriter(nil, flate.BestSpeed) // only an unknown level fails
	return w
}}

// packTail compresses b[start:].
func packTail(b []byte, start int) []byte {
	w := packers.Get().(*flate.Writer)
	defer packers.Put(w)
	var packed bytes.Buffer
	w.Reset(&packed)
	_, _ = w.Write(b[start:]) // a buffer does not fail
	_ = w.Close()
	return append(b[:start], packed.Bytes()...)
}

func parsePacked(b []byte) (c Cursor, ok bool) {
	body, err := io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(b)), maxUnpackedBytes+1))
	if err != nil || len(body) == 0 || len(body) > maxUnpackedBytes {
		return c, false
	}
	c, ok = parseCursorBody(cursorWide, body)
	c.Packed = true
	return c, ok
}
