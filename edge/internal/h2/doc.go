// Package h2 serves HTTP/2 (RFC 9113) on an event loop. The framer and hpack of x/net parse and write the frames; this
// package keeps stream states and flow-control windows, and bounds what a client can make a node do.
//
// A connection is a [loop.Handler]. Each of its streams becomes a connection of the same loop, a [loop.Stream], so
// routes, deadlines and transports have one implementation. The request is passed as an [http.Request], and its body
// as the stream's input. The response is written in the syntax of HTTP/1.1, without chunks, and translated here.
//
// # Invariants
//
//   - No stream's handler runs inside the handler of its connection: the loop has one cork buffer. Requests start in
//     [Server.StartRequests], and everything else reaches a stream through [loop.Conn.Notify].
//   - The connections of a loop share a parser, an encoder and an output buffer. The parser gets only whole frames and
//     header blocks, and is replaced after an error. The encoder has no dynamic table. The buffer has one owner.
//   - A stream writes nothing while the socket or a window is full, so its data waits in its own backlog.
//     Waiting streams take turns.
//   - A body ends only after END_STREAM, and only if it has the declared length. A response that is cut short ends
//     with RST_STREAM.
//   - A stream is counted and charged to the memory budget until its last job has returned, also after a reset.
//   - Every frame that serves no request costs credit, and a connection without credit accepts no requests.
//     If it goes on, it is closed.
//
// There is no server push, no extended CONNECT and no prioritization. limits.go has all limits, and DESIGN.md the
// reasons.
//
// # Concurrency
//
// A [Server] and its connections belong to one loop's goroutine.
package h2
