package crowd

import "fmt"

// HeadEnd ends the head of an HTTP message.
const HeadEnd = "\r\n\r\n"

// UpgradeHeaders ask for a WebSocket.
const UpgradeHeaders = "Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n"

// Upgrade is a request for a WebSocket.
func Upgrade(target, protocol string) []byte {
	head := "GET " + target + " HTTP/1.1\r\nHost: localhost\r\n" + UpgradeHeaders
	if protocol != "" {
		head += "Sec-WebSocket-Protocol: " + protocol + "\r\n"
	}
	return []byte(head + "\r\n")
}

// AppendPost appends an HTTP request that publishes an event.
func AppendPost(dst []byte, target string, event []byte) []byte {
	dst = fmt.Appendf(dst, "POST %s HTTP/1.1\r\nHost: x\r\nContent-Type: text/plain\r\nContent-Length: %d\r\n\r\n", target, len(event))
	return append(dst, event...)
}
