package websocket

import (
	"encoding/binary"
	"fmt"
	"unicode/utf8"

	"github.com/gobwas/ws"

	"github.com/pushd/pushd/protocol/wire"
)

// Error is an error with its close code.
type Error struct {
	Code   wire.CloseCode
	Reason string
}

func (e *Error) Error() string { return e.Reason }

// ErrTooBig means that a message exceeds the limit.
var ErrTooBig = &Error{wire.CloseTooBig, "the message is too big"}

// ParseFrameHead parses a frame's header (RFC 6455 §5.2) and returns the header's length,
// 0 if it is incomplete. Unlike gobwas/ws, it refuses lengths that are not in their
// shortest form, as the RFC demands.
func ParseFrameHead(b []byte) (h ws.Header, n int, err error) {
	if len(b) < 2 {
		return h, 0, nil
	}
	h = ws.Header{Fin: b[0]&0x80 != 0, Rsv: b[0] >> 4 & 7, OpCode: ws.OpCode(b[0] & 0x0f), Masked: b[1]&0x80 != 0}
	n, short := 2, b[1]&0x7f
	switch {
	case short == 126:
		n = 4
	case short == 127:
		n = 10
	default:
		h.Length = int64(short)
	}
	mask := n
	if h.Masked {
		n += 4
	}
	if len(b) < n {
		return h, 0, nil
	}
	switch short {
	case 126:
		h.Length = int64(binary.BigEndian.Uint16(b[2:]))
	case 127:
		length := binary.BigEndian.Uint64(b[2:])
		if length>>63 != 0 {
			return h, 0, &Error{wire.CloseProtocol, "a frame's length has its highest bit set"}
		}
		h.Length = int64(length)
	}
	if short == 126 && h.Length < 126 || short == 127 && h.Length < 1<<16 {
		return h, 0, &Error{wire.CloseProtocol, "a frame's length is not in its shortest form"}
	}
	if h.Masked {
		copy(h.Mask[:], b[mask:])
	}
	return h, n, nil
}

// Partial is a message whose last frame has not come yet.
type Partial struct {
	Op         ws.OpCode // type of the message; 0: there is none
	Compressed bool
	Fragments  int
	Data       []byte
}

// Frame is a frame with its unmasked payload.
type Frame struct {
	ws.Header
	Compressed bool // it is the first frame of a compressed message
	Payload    []byte
}

// TakeFrame parses the first frame of b, unmasks it in place, and returns its length, 0
// if it is incomplete. under has the earlier frames of the message, if there are any.
// limit is the largest allowed message. deflate says whether messages may be compressed.
func TakeFrame(b []byte, under *Partial, limit int, deflate bool) (f Frame, n int, err error) {
	h, head, err := ParseFrameHead(b)
	if err != nil || head == 0 {
		return f, 0, err
	}
	squeezed := deflate && h.Rsv == Rsv1>>4 && (h.OpCode == ws.OpText || h.OpCode == ws.OpBinary)
	if squeezed {
		h.Rsv = 0 // in other frames the bit is an error (RFC 7692 §6.1)
	}
	state, had := ws.StateServerSide, 0
	if under != nil && under.Op != 0 {
		state, had = state.Set(ws.StateFragmented), len(under.Data)
		if under.Fragments >= MaxFragments && !h.OpCode.IsControl() {
			return f, 0, &Error{wire.CloseTooBig, fmt.Sprintf("the message has more than %d frames; send larger ones", MaxFragments)}
		}
	}
	if err := ws.CheckHeader(h, state); err != nil {
		return f, 0, &Error{wire.CloseProtocol, err.Error()}
	}
	if !h.OpCode.IsControl() && h.Length > int64(limit-had) {
		return f, 0, ErrTooBig
	}
	n = head + int(h.Length)
	if len(b) < n {
		return f, 0, nil
	}
	f = Frame{h, squeezed, b[head:n]}
	ws.Cipher(f.Payload, h.Mask, 0)
	return f, n, nil
}

// CheckText returns an error if a text message is not UTF-8 (RFC 6455 §8.1).
func CheckText(op ws.OpCode, data []byte) error {
	if op == ws.OpText && !utf8.Valid(data) {
		return &Error{wire.CloseBadData, "a text message must be UTF-8"}
	}
	return nil
}

// CloseEcho returns the code and reason of the answer to a client's close frame (RFC 6455
// §5.5.1).
func CloseEcho(data []byte) (wire.CloseCode, string) {
	if len(data) == 0 {
		return 0, ""
	}
	if len(data) == 1 {
		return wire.CloseProtocol, "a close frame must be empty or start with a two-byte code"
	}
	code, reason := ws.StatusCode(binary.BigEndian.Uint16(data)), data[2:]
	if !utf8.Valid(reason) {
		return wire.CloseBadData, "a close reason must be UTF-8"
	}
	if err := ws.CheckCloseFrameData(code, ""); err != nil || code >= 5000 {
		return wire.CloseProtocol, "the close code is reserved or invalid"
	}
	return wire.CloseCode(code), ""
}
