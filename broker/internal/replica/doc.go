// Package replica is one partition on this node: the state machine of its log, with the segments, the topic table and
// the retention policies. It knows nothing of subscriptions, peers or leadership. DESIGN.md explains the formats and
// retention, and that of package broker the rules for gaps.
//
// # Invariants
//
//   - Replicas that have applied the same entries have the same positions, offsets and epochs, and give the same results.
//   - A read returns the retained events after a position, and a [Gap] for the others.
//   - Bytes that fail their checksum are never returned.
//
// # From file to file
//
//	apply.go        an entry becomes events: topic, offset, position, bytes; wait.go wakes who waits for them
//	start.go        where a subscriber begins; moment.go orders that with removals
//	read.go         a [Query] is planned under the lock (select.go, gaps.go) and loaded without it
//	step.go         no access to an index waits for the disk under the lock; budget.go paces bulk work
//	retention*.go   which events are removed, and when; forget.go purges empty topics
//	reclaim.go      compaction and erasure free the disk; repair.go and scrub.go fix damage
//	snapshot*.go    the state in a snapshot; split_*.go divide it
//
// # Concurrency
//
// Apply, Snapshot and Restore belong to one goroutine, and only they add events or move the position. Any goroutine may
// call the rest. Several of those calls change the state too: expiry, compaction, and a read that first
// completes the removals that are due. No lock leaves the package, and a [Waker] is called without one. Lock order:
// files, trimming, searching, mu. Nothing does I/O under mu, and no pointer to a topic outlives it.
package replica
