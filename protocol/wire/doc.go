// Package wire encodes and decodes what pushd's servers and clients send each
// other: JSON envelopes, SSE blocks, the messages of both WebSocket
// subprotocols, CloudEvents, cursors, start positions and snapshot files.
//
// It is shared by the server and the Go client. Most programs need only package
// client. Exported names stay compatible, as in every other package.
//
// Nothing here opens a connection or a file, or starts a goroutine.
// Encoders append to a slice that the caller owns (AppendX(dst, ...) []byte).
// Decoders never allocate a length that the input merely claims.
// testdata/vectors has a golden file for each form.
package wire
