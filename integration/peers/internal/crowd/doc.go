// Package crowd generates the load. A [Server] describes how to speak to one server, a [Crowd] connects raw sockets to
// it on one thread, and a [Load] publishes to them. [TLS] and [Browsers] are the crowds that use TLS, and a [Pacer]
// publishes one event at a time through a failover.
//
// Each event carries its topic and number, so a Crowd fails the benchmark if one is lost, repeated or out of order.
package crowd
