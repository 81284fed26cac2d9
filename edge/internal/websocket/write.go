package websocket

import (
	"encoding/binary"

	"github.com/gobwas/ws"

	"github.com/pushd/pushd/protocol/wire"
)

// frameHead is the length of a header for payloads of 126 to 65,535 bytes.
const frameHead = 4

// OpenFrame begins a frame. It leaves frameHead bytes for the header. The caller appends
// the payload and then calls CloseFrame.
func OpenFrame(dst []byte) (_ []byte, start int) {
	return append(dst, 0, 0, 0, 0), len(dst)
}

// CloseFrame ends the frame that begins at start: it writes the header (RFC 6455 §5.2). If
// the header needs another length than frameHead, it moves the payload.
func CloseFrame(dst []byte, start int, op ws.OpCode) []byte {
	n := len(dst) - start - frameHead
	first := 0x80 | byte(op)
	switch {
	case n < 126:
		copy(dst[start+2:], dst[start+frameHead:])
		dst[start], dst[start+1] = first, byte(n)
		return dst[:len(dst)-2]
	case n < 1<<16:
		dst[start], dst[start+1] = first, 126
		binary.BigEndian.PutUint16(dst[start+2:], uint16(n))
		return dst
	}
	dst = append(dst, 0, 0, 0, 0, 0, 0)
	copy(dst[start+10:], dst[start+frameHead:len(dst)-6])
	dst[start], dst[start+1] = first, 127
	binary.BigEndian.PutUint64(dst[start+2:], uint64(n))
	return dst
}

// AppendControl appends a control frame. It cuts a payload that is too long.
func AppendControl(dst []byte, op ws.OpCode, payload []byte) []byte {
	payload = payload[:min(len(payload), maxControlBytes)]
	dst = append(dst, 0x80|byte(op), byte(len(payload)))
	return append(dst, payload...)
}

// AppendClose appends a close frame. With code 0, the frame is empty.
func AppendClose(dst []byte, code wire.CloseCode, reason string) []byte {
	if code == 0 {
		return AppendControl(dst, ws.OpClose, nil)
	}
	body := binary.BigEndian.AppendUint16(make([]byte, 0, maxControlBytes), uint16(code))
	return AppendControl(dst, ws.OpClose, append(body, clipReason(reason)...))
}

// clipReason cuts a reason so that it fits into a close frame. It does not cut within a
// character.
func clipReason(reason string) string {
	const most = maxControlBytes - 2
	if len(reason) <= most {
		return reason
	}
	cut := most
	for cut > 0 && reason[cut]&0xc0 == 0x80 {
		cut--
	}
	return reason[:cut]
}
