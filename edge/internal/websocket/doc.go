// Package websocket reads and writes WebSocket frames (RFC 6455), and compresses
// them (permessage-deflate, RFC 7692).
//
// Memory is allocated for received bytes only. Functions append to the caller's buffer.
package websocket
