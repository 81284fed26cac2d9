// Package gaptest tests that loss is never silent. It runs three storage nodes and an edge node in fake time, through
// the exported API of package broker, and compares what subscribers receive with a model of the log.
//
// # Violations
//
//	silent     an offset is neither delivered nor inside a gap
//	after-gap  an offset is delivered after a gap that covered it
//	false      a gap names an epoch of which the subscriber has missed nothing
//	overstated a gap without from_unknown includes a delivered event
//	vague      a gap of a named topic has from_unknown, although an event of its epoch was delivered and no quorum lost
//	wrong      an event or a gap contradicts the log
//	repeat     an event is delivered twice or out of order
//	unwanted   an event precedes the subscriber's start
//	notice     a subscriber with deletions=1 does not learn that a topic is deleted
//	stall      paging makes no progress
//	rejected   a node rejects a cursor that a node has issued
//	size       an up-to-date cursor holds more than positions
//	bound      a full topic accepts a publish, or another one refuses it
//	retained   a replica that has applied the log lacks an event that is not due, or has one that is
//	unfinished a limit removes an event that a webhook or consumer needs
//	untrimmed  an event that none of them needs stays beyond its limits
//	unstable   a missing index page changes what a consumer reads
//
// Gaps may overlap, and with from_unknown include delivered events. A gap may be needless only for events that a replica has removed ahead
// of its log, or that precede a lost quorum which the subscriber crosses. Only in such histories may a gap be late and
// of unknown range. Before epoch_changed, a
// subscriber whose last event a lost quorum has erased may get a gap with delivered events, or a notice of deletion.
//
// Histories are scripts, whose commands SCRIPTS.md lists.
package gaptest
