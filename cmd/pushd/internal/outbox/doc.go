// Package outbox publishes the rows of a PostgreSQL table to pushd and deletes them.
//
// Each round is one transaction: take the table's advisory lock, read the rows with the lowest sequence numbers, publish
// them, delete the acknowledged ones, commit. Any number of relays can run; the lock serializes their rounds. A round
// that fails is repeated with the same event ids, which pushd deduplicates.
//
// Rows are read without locks, so the application never waits for pushd. A row that it has changed since, or is holding,
// is neither deleted nor marked, and a later round reads it again.
//
// Sequence numbers are assigned at insert, not at commit, so a lower one can become visible later. The relay therefore
// keeps no position and never deletes by range. Reading with SKIP LOCKED would let relays reorder a topic.
//
// A missing permission or a full backlog holds up only its topic. Its rows are denied, and stay pending. If they fill
// the polls, a sweep reaches the rows behind them in additional rounds, and lets PostgreSQL skip the topics that it has
// found denied. No round publishes a row if it has skipped an earlier one of that topic.
//
// A failure has one of three causes. An outage is retried, and a wrong setting ends the relay at startup. Whatever
// remains is caused by a row's content and marks that row, so a new check in pushd or PostgreSQL cannot stop the relay.
//
// Nothing outlives a transaction (no LISTEN, session lock or named statement), so transaction pooling works. Polling
// also spares the application NOTIFY, which serializes its commits.
package outbox
