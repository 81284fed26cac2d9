// Package broker serves publishers and readers. Topics are placed in partitions, and each partition has a replicated
// log.
//
// # Promises
//
//   - A publish returns without an error only after a quorum has stored the event. A second event with the same id
//     stores nothing within the window, and gets the answer of the first.
//   - The offsets of a topic's epoch have no holes and begin at 1. So do the positions of a partition, which are the
//     same on every replica.
//   - A [Subscription] gives the events of its selectors, each once and in the order of their partition, or tells in a
//     gap which ones are gone. It holds positions in the log, never events, so a slow reader costs no more than a fast
//     one. Its cursor is valid at every node.
//   - Bytes that fail their checksum are never given to anyone.
//
// # Publish: from file to file
//
//	publish.go            Submit checks events and places them in partitions
//	publish_queue.go      batches of this node go to the partition's leader
//	publish_batcher.go    the leader makes one log entry of what all nodes send
//	publish_series.go     the leader itself appends events directly after an offset
//	partition.go          every replica applies the entry, and wakes its subscribers
//
// # Packages below
//
// This package is one node: publish queues, peer calls, the leader's duties and the background loops. [Partition] and
// [Subscription] are the exported faces of two internal packages. Each package imports only those after it.
//
//	internal/subscriber   subscriptions and cursors
//	internal/replica      one partition on this node
//	internal/copies       dead letters and Web Push retries, by their originals
//
//	catalog   the data that all nodes share     topics    a partition's table of topics
//	command   the entries of a partition's log  dedupe    events that are published again
//	segment   events on disk                    consumer  readers whose progress is replicated
//	feed      copies of partitions elsewhere    matching  which patterns cover a topic
//	leaders   which node leads a partition, and how far it is
//
// Package dispatch is built on this package: it delivers events to HTTP endpoints, and its progress is kept by
// consumers.
//
// # Concurrency
//
// Any goroutine may use a Broker. Apply, Snapshot and Restore of one Partition never overlap, and only they add events;
// retention and compaction also change it, from other goroutines. Pull, Arm and Close of a Subscription belong to one
// goroutine at a time. Wake functions are called without any lock, and may call Pull. Lock order: Subscription, Broker,
// Partition.
package broker
