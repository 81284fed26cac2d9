// Package witness is the HTTP clients that both chaos suites run while things go wrong: the simulation on its network
// in memory, and the real processes on sockets. They use topics below "witness", send each request to a random node,
// and tell package oracle what they were shown.
//
//	a publisher     to topics that keep everything, and to topics that keep little
//	an operator     deletes topics, changes retention, revokes tokens
//	an auditor      asks for the last events and the deleted topics
//	a listener      has only the sub permission
//	subscribers     start anywhere, add selectors, and resume from any event's cursor
//	workers         of parallel and ordered consumers: they ack, nack, extend, stall and die
//	producers       of jobs: they fill a topic that rejects, and exceed the default retention of another
//	schedulers      schedule events, and replace or cancel many just as they become due
//	holders         a webhook and a consumer with default settings and outages, on topics below "owed"
//
// The suite adds backups, and visits to nodes that have just been started.
//
// A request may fail at any time. But a response must be true, and a running node must respond eventually.
// The clients of a [Service] are stricter: they stay at nodes that a fault spares, where no request may fail.
package witness
