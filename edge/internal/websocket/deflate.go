package websocket

import (
	"bytes"
	"compress/flate"
	"io"
	"sync"

	"github.com/pushd/pushd/protocol/wire"
)

// Rsv1 is the bit in a message's first frame that marks a compressed message (RFC 7692
// §6).
const Rsv1 = 0x40

// Deflater compresses messages independently of each other.
type Deflater struct {
	out bytes.Buffer
	w   *flate.Writer
}

var Deflaters = sync.Pool{New: func() any {
	d := new(Deflater)
	d.w, _ = flate.NewWriter(&d.out, flate.BestSpeed) // fails only for an invalid level
	return d
}}

// DeflateFrame compresses the frame that begins at start, if that makes it smaller. Frames
// that follow it are compressed separately.
func DeflateFrame(dst []byte, start int, window WindowBits) []byte {
	h, head, err := ParseFrameHead(dst[start:])
	payload := dst[start+head:]
	if err != nil || len(payload) < minDeflate {
		return dst
	}
	if h.Length < int64(len(payload)) {
		rest := bytes.Clone(payload[h.Length:])
		dst = DeflateFrame(dst[:len(dst)-len(rest)], start, window)
		return DeflateFrame(append(dst, rest...), len(dst), window)
	}
	d := Deflaters.Get().(*Deflater)
	defer Deflaters.Put(d)
	small := d.Deflate(payload, window)
	if len(small) >= len(payload) {
		return dst
	}
	dst, at := OpenFrame(dst[:start])
	dst = CloseFrame(append(dst, small...), at, h.OpCode)
	dst[start] |= Rsv1
	return dst
}

// Deflate returns a compressed payload (RFC 7692 §7.2.1), valid until the next call. Go's
// encoder always uses the full window. For a smaller one, the payload is compressed in
// independent pieces of the window's size.
func (d *Deflater) Deflate(payload []byte, window WindowBits) []byte {
	d.out.Reset()
	for piece := 1 << window; len(payload) > 0; {
		n := len(payload)
		if window < FullWindow {
			n = min(n, piece)
		}
		d.w.Reset(&d.out)
		_, _ = d.w.Write(payload[:n]) // a buffer returns no errors
		_ = d.w.Flush()
		payload = payload[n:]
	}
	return bytes.TrimSuffix(d.out.Bytes(), syncTail[:])
}

// syncTail is the end of all data that a flush has written. It is removed from messages
// (RFC 7692 §7.2.1). lastTail adds it again, with an empty last block after it, because
// Go's decoder needs one.
var (
	syncTail = [4]byte{0, 0, 0xff, 0xff}
	lastTail = [9]byte{0, 0, 0xff, 0xff, 1, 0, 0, 0xff, 0xff}
)

// inflater decompresses messages independently of each other.
type inflater struct {
	in   bytes.Reader
	data []byte
	r    io.ReadCloser
}

var inflaters = sync.Pool{New: func() any {
	f := new(inflater)
	f.r = flate.NewReader(&f.in) // does not read ahead, because in is an io.ByteReader
	return f
}}

// AppendInflated appends a decompressed message (RFC 7692 §7.2.2) of at most limit bytes.
func AppendInflated(dst, message []byte, limit int) ([]byte, error) {
	f := inflaters.Get().(*inflater)
	defer inflaters.Put(f)
	f.data = append(append(f.data[:0], message...), lastTail[:]...)
	f.in.Reset(f.data)
	defer f.reset()
	start := len(dst)
	for f.in.Len() > 0 { // a message may have several last blocks (§7.2.3.4)
		if err := f.r.(flate.Resetter).Reset(&f.in, nil); err != nil {
			return dst, errNotDeflate
		}
		var err error
		if dst, err = f.read(dst, start+limit); err != nil {
			return dst, err
		}
	}
	return dst, nil
}

// read appends data up to the end of a last block. dst may have at most most bytes then.
func (f *inflater) read(dst []byte, most int) ([]byte, error) {
	for {
		if len(dst) == cap(dst) {
			dst = append(dst, 0)[:len(dst)]
		}
		room := dst[len(dst):min(cap(dst), most+1)]
		n, err := f.r.Read(room)
		dst = dst[:len(dst)+n]
		switch {
		case len(dst) > most:
			return dst[:most], ErrInflatedTooBig
		case err == io.EOF:
			return dst, nil
		case err != nil:
			return dst, errNotDeflate
		}
	}
}

// reset drops the references to the last message.
func (f *inflater) reset() {
	f.in.Reset(nil)
	if cap(f.data) > MaxPooledBuffer {
		f.data = nil
	}
}

var (
	ErrInflatedTooBig = &Error{wire.CloseTooBig, "the message is too big when decompressed"}
	errNotDeflate     = &Error{wire.CloseBadData, "the message is not valid DEFLATE data (RFC 7692)"}
)
