// Package loop runs the event loops that own client connections: their sockets, buffers,
// deadlines and memory budget. It knows no topics and no client protocol.
//
// A [Conn] passes what happens on its socket to its current [Handler]. A handler hands the
// connection over with [Conn.SetHandler], for example when a request becomes a WebSocket.
// A connection has a socket, or is a [Stream] inside another connection.
//
// # Concurrency
//
// A [Loop] is one goroutine. Its connections, and all state that higher layers attach to
// them, are used only on that goroutine and need no locks. Other goroutines use a [Group],
// [Loop.Post], [Loop.PostFor] and [Loop.Schedule].
//
// A loop never blocks. Work that may block, including every disk read, is a [Job].
//
// # Lifetime
//
// Any write may find the socket broken and close the connection before it returns. The
// memory of a closed connection is reused in a later task, so code that outlives the
// current call identifies a connection by its [ID].
package loop
