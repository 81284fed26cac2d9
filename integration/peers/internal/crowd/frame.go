package crowd

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
)

// Opcodes of RFC 6455.
const (
	OpText  = 1
	opClose = 8
	OpPing  = 9
	OpPong  = 10
)

// AppendFrame appends a client's frame. Its mask is zero, which changes nothing
// and costs the server what any mask does.
func AppendFrame(dst []byte, opcode byte, payload []byte) []byte {
	const masked = 0x80
	dst = append(dst, 0x80|opcode)
	switch n := len(payload); {
	case n < 126:
		dst = append(dst, masked|byte(n))
	case n < 1<<16:
		dst = binary.BigEndian.AppendUint16(append(dst, masked|126), uint16(n))
	default:
		dst = binary.BigEndian.AppendUint64(append(dst, masked|127), uint64(n))
	}
	return append(append(dst, 0, 0, 0, 0), payload...)
}

// NextFrame splits a server's first frame off b; n is 0 while it is not there
// as a whole.
func NextFrame(b []byte) (opcode byte, payload []byte, n int) {
	if len(b) < 2 {
		return 0, nil, 0
	}
	head, size := 2, int(b[1]&0x7f)
	switch {
	case size == 126 && len(b) >= 4:
		head, size = 4, int(binary.BigEndian.Uint16(b[2:]))
	case size == 127 && len(b) >= 10:
		head, size = 10, int(binary.BigEndian.Uint64(b[2:]))
	case size >= 126:
		return 0, nil, 0
	}
	if len(b) < head+size {
		return 0, nil, 0
	}
	return b[0] & 0x0f, b[head : head+size], head + size
}

// ScanFrames returns a scanner of WebSocket payloads, and the opcode of its current one.
func ScanFrames(in io.Reader) (frames *bufio.Scanner, opcode *byte) {
	frames, opcode = bufio.NewScanner(in), new(byte)
	frames.Buffer(make([]byte, 1024), 1<<20)
	frames.Split(func(b []byte, _ bool) (n int, payload []byte, _ error) {
		*opcode, payload, n = NextFrame(b)
		return n, payload, nil
	})
	return frames, opcode
}

var ErrDisconnected = errors.New("disconnected")
