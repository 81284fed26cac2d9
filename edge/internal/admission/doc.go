// Package admission bounds what a node spends on clients that it does not know yet.
//
// A [Gate] bounds their CPU: each step of a TLS handshake and each check of a token takes a turn. A turn covers
// computation only, so the caller must have the client's bytes before it enters, and leave before it writes.
//
// A [Pool] bounds their memory: when it is full, its oldest holder is dropped. An honest client needs only a few
// round trips, so the oldest is the least likely to be one.
//
// Both are safe for concurrent use.
package admission
