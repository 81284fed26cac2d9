package websocket

import (
	"strconv"
	"strings"
)

// WindowBits is the compression window of permessage-deflate (RFC 7692): 8 to
// 15, or 0 for no compression.
type WindowBits uint8

// FullWindow is the largest window, and the default.
const FullWindow WindowBits = 15

// NegotiateDeflate returns the window of the first acceptable offer of
// permessage-deflate (RFC 7692 §5.1), 0 if there is none. Offers with an
// unknown, repeated or malformed parameter are declined (§7).
func NegotiateDeflate(values []string) WindowBits {
	for offer := range strings.SplitSeq(strings.Join(values, ","), ",") {
		if bits, ok := readOffer(offer); ok {
			return bits
		}
	}
	return 0
}

// readOffer returns the window for the server's messages. It returns false if the offer
// can't be accepted.
func readOffer(offer string) (WindowBits, bool) {
	name, rest, more := strings.Cut(offer, ";")
	if strings.TrimSpace(name) != "permessage-deflate" {
		return 0, false
	}
	bits, seen := FullWindow, map[string]bool{}
	for more {
		var param string
		param, rest, more = strings.Cut(rest, ";")
		key, value, valued := strings.Cut(param, "=")
		key, value = strings.TrimSpace(key), unquoted(strings.TrimSpace(value))
		if seen[key] {
			return 0, false
		}
		seen[key] = true
		n, ok := readWindow(value)
		switch key {
		case "server_no_context_takeover", "client_no_context_takeover":
			ok = !valued
		case "server_max_window_bits":
			bits = n
		case "client_max_window_bits": // may be ignored: the node accepts any window
			ok = ok || !valued
		default:
			ok = false
		}
		if !ok {
			return 0, false
		}
	}
	return bits, true
}

// readWindow parses a number from 8 to 15, without leading zeros (RFC 7692 §7.1.2).
func readWindow(value string) (WindowBits, bool) {
	n, err := strconv.Atoi(value)
	return WindowBits(n), err == nil && n >= 8 && n <= 15 && strconv.Itoa(n) == value
}

// unquoted removes the quotes of a parameter's value (RFC 6455 §9.1).
func unquoted(value string) string {
	if len(value) >= 2 && value[0] == '"' && value[len(value)-1] == '"' {
		return value[1 : len(value)-1]
	}
	return value
}

// AppendExtension appends the header that accepts an offer. Each message is compressed
// independently. So a connection needs no compression state, and several readers can
// share a compressed event.
func (w WindowBits) AppendExtension(dst []byte) []byte {
	if w == 0 {
		return dst
	}
	dst = append(dst, "\r\nSec-WebSocket-Extensions: permessage-deflate; server_no_context_takeover; client_no_context_takeover"...)
	if w != FullWindow {
		dst = strconv.AppendInt(append(dst, "; server_max_window_bits="...), int64(w), 10)
	}
	return dst
}
