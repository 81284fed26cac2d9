// Package edge serves clients. It turns HTTP requests and WebSocket messages into calls of
// the broker, and the broker's events into polls, Server-Sent Events and WebSocket frames.
//
// # Guarantees
//
//   - All transports read through a broker subscription, so a cursor is valid on each of them.
//   - A publish is reported as stored only after the broker has confirmed it.
//   - A slow client falls behind in the log. The node reads no more events for it until its
//     socket has accepted the previous ones.
//   - Every error is RFC 9457 problem+json, or its form in the transport, with a code of
//     package protocol. A temporary condition never produces a permanent error.
//   - Memory is allocated for received bytes, never for a length that a client claims.
//   - With [Options.Auth], clients need a permission for everything they do, and lose it when
//     their token expires or their key is removed.
//
// # Layers
//
// This package has the options, listeners and routes. worker.go connects the layers on each
// event loop, and read.go passes a request to its transport. Each layer imports only those
// below it:
//
//	internal/native                  pushd's WebSocket protocols; [Options.Sockets] adds others
//	internal/{poll,sse,socket,post}  the transports
//	internal/httpconn                HTTP/1.1 on a loop, and the requests of HTTP/2
//	internal/h2                      HTTP/2 on a loop: each stream becomes a connection
//	internal/session                 permissions, subscriptions, presence, tokens
//	internal/fanout                  reads the log and encodes each event once
//	internal/loop                    connections, buffers, deadlines, memory budget
//
// The exported subpackages are building blocks that know no event loop. DESIGN.md has the
// reasons, and says where each kind of change belongs.
//
// # Concurrency
//
// Each loop is one goroutine that owns its connections and their subscriptions, so these
// need no locks. A loop never blocks: a job does what may block, and posts the result back.
// The methods of [Server] are safe for concurrent use. Shutdown waits for all goroutines.
package edge
