// Package progress is the state machine of one webhook or consumer in one partition: which events are unfinished, whose
// turn it is, and which are leased. It does no I/O and reads no clock, and its random choices come from a seed. Times are
// milliseconds since 1970.
//
// # Invariants
//
//   - Every event up to [Reader.ReadUpTo] is finished, unless it is an open [Item] or follows a stream of its topic.
//   - At most [MaxOpen] items are open, and each topic has at most one stream. A [Budget] can lower that limit.
//   - An open item is ready, waiting, leased or sending, and only one of these. A redelivery can also hold it back.
//   - Only its worker or its end time ends a lease. Nothing but [Reader.Hasten], [Reader.RetryBy] and [Reader.Restart]
//     ends a delay early.
//   - A reader that is restored from [Reader.Snapshot], or from the results of [Reader.Changes], has the same unfinished
//     events, attempts, leases and delays.
//
// A Reader is not safe for concurrent use.
package progress
