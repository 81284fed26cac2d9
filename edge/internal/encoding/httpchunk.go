package encoding

import (
	"slices"
	"strconv"
)

// chunkRoom is the space for a chunk's size, enough for 65,535 bytes.
const chunkRoom = "0000\r\n"

// openChunk begins an HTTP chunk (RFC 9112 §7.1). It leaves space for the size. The
// caller appends the data and then calls closeChunk.
func openChunk(dst []byte) (_ []byte, start int) { return append(dst, chunkRoom...), len(dst) }

// closeChunk ends the chunk that begins at start. It writes the size with leading zeros.
func closeChunk(dst []byte, start int) []byte {
	var digits [16]byte
	size := strconv.AppendUint(digits[:0], uint64(len(dst)-start-len(chunkRoom)), 16)
	end := start + len(chunkRoom) - 2
	if more := len(size) - (end - start); more > 0 {
		dst = slices.Insert(dst, start, size[:more]...)
		end += more
	}
	copy(dst[end-len(size):], size)
	return append(dst, "\r\n"...)
}

// AppendChunk appends data as an HTTP chunk.
func AppendChunk(dst, data []byte) []byte {
	dst, start := openChunk(dst)
	return closeChunk(append(dst, data...), start)
}
