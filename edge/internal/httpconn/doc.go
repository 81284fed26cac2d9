// Package httpconn serves HTTP/1.1 on an event loop. It finds where each request ends and
// keeps responses in order. A [Router] decides what a request means.
//
// A request takes one of three paths:
//
//   - A [Shortcut] serves a frequent, small request on the loop. It is cached by the bytes of
//     the request's head, so a repeated request is not parsed again.
//   - A [Responder] serves it on the loop, and may hand the connection to another handler.
//     Sending a response takes the connection back.
//   - An [http.Handler] serves it on a goroutine, and reads the body as it arrives.
//
// A request is consumed completely before the next one is read, whatever its outcome.
//
// It also serves the request of an HTTP/2 stream, which arrives parsed and takes no shortcut.
package httpconn
