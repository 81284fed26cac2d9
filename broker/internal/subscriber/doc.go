// Package subscriber holds the subscriptions of one node, and turns their positions into cursors. It reads from a local
// replica, a feed or another node, and knows nothing of publishing, Raft or peer methods: a [Hub] gets what it needs
// from its [Node]. DESIGN.md explains cursors, starts and the choice of a source.
//
// # Invariants
//
//   - A [Subscription] returns each event of its selectors once, in the order of its partition, or a gap that covers it.
//   - It holds positions, never stored events, so a slow subscriber costs no more than a fast one.
//   - The cursor of any item resumes right after that item, on any node.
//
// # From file to file
//
//	subscription_start.go  a start or a cursor text (cursor_text.go) becomes partition cursors (cursor.go)
//	subscription_pull.go   a page takes events and gaps from each cursor, and encodes it (cursor_encode.go)
//	subscription_read.go   where a cursor reads: the local replica, a feed, or another node (remote.go)
//	subscription_wait.go   a subscription waits, and the registry (registry.go) wakes it
//	live.go                ephemeral events
//
// # Concurrency
//
// Any goroutine may use a Hub. Pull, Arm and Close of a Subscription belong to one goroutine at a time. Wake functions
// are called without any lock, and may call Pull. A subscription's lock is taken before those of its node and replicas.
package subscriber
