// Package sender makes one request to a webhook's endpoint: it encodes and signs the request, sends it, and interprets
// the response. It knows no partitions, readers or retries. DESIGN.md has the reasons.
//
// [Sender.Deliver] sends an attempt of an event, [Sender.SendOnce] a test or a resend, and a [Handshake] asks an endpoint
// whether it wants events. Each takes a [Destination], which has the URL and the secrets. The first two return a [Result],
// and a handshake a [Consent].
//
// # Invariants
//
//   - Only a 2xx status is a success. The status decides, even if the body cannot be read.
//   - Package egress checks every address when the connection is made. There are no redirects and no decompression.
//   - The result for a webhook with an owner does not describe the operator's network. [Result.Unconcealed] does.
//
// # Concurrency
//
// A [Sender] is safe for concurrent use, and a [Destination] is immutable. A request runs on its caller's goroutine.
package sender
