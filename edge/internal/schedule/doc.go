// Package schedule has what an event loop needs to order its work: [Inbox] holds tasks
// from other goroutines, and [Timers] the deadlines of connections. [DiskReads] runs
// reads from disk, a few at a time, outside the loops.
package schedule
