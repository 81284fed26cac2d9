// Package oracle decides whether a cluster kept its promises. Tests that have
// things go wrong tell it what publishers, readers and endpoints saw; it does no
// I/O and knows no cluster.
//
//	Ledger         every acknowledged event is at its offset, once, on every node
//	Reader         a reader gets each event once and in order, or an exact gap
//	Subscriber     the same for patterns, any start and changing selectors
//	Answer         a stream is shown as complete only if it is whole, and never with two attempts in one text
//	Acks           no client or backup is shown stale state as current
//	Liveness       a node either serves or has exited with a message
//	Service        readers keep receiving what clients publish without ids or retries, and nothing twice
//	Truth          the status names the cause of failing requests, and invents no problem
//	Endpoint       a webhook delivers at least once and in order, and repeats little
//	Leases         a consumer leases each event to one worker at a time, until it is finished
//	Backlog        a topic refuses jobs exactly while it is full, and stores none that it refused
//	Completion     a webhook or consumer delivers every accepted event, or lists it as a dead letter
//	Schedule       a scheduled event is published once and not early, unless it was canceled or replaced
//	CompareAndSet  publishes with an expected offset are linearizable
//	Timeline       what happened, in words
//	Waits          how long publishers waited, by fault
//
// Errors say what is wrong. Everything may be used by any goroutine, but a Reader
// or a Subscriber by one at a time.
package oracle
