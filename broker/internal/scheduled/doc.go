// Package scheduled holds the pending events of one partition: those that are stored now and published later.
//
// A [Set] is replicated state. Only log entries change it, and it reads no clock. Its replica's lock guards it: methods
// that change it need the write lock. A [View] is an immutable copy that takes constant time to make, so lists and
// snapshots work outside that lock.
//
// Invariants:
//   - A topic has at most one pending event per key.
//   - Sequence numbers rise in the order in which events are stored, also across snapshots and splits.
//   - Events become due in the order of their due times, and then of their sequence numbers.
package scheduled
