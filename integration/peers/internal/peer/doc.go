// Package peer runs single servers: pushd, centrifuge, nats-server with and without JetStream, Nchan, and a bare server
// that only syncs and sends. A [Peer] starts one on the servers' CPU and describes its protocol to a crowd. An [Agent]
// and a [JetStreamNode] are nodes that a benchmark configures itself, alone or in a cluster.
//
// The Serve functions are the main functions of those servers that run as children of the test binary.
package peer
