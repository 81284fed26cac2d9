// Package node wires one pushd process: it checks the settings, reads the node's identity, opens its listeners, starts
// the other packages from the bottom up, and adapts them to the API.
//
//	edge ──> broker <── control ──> raftstore
//	            │          │            │
//	            └──────────┴────────────┴──> peer.Link, cluster
//
// Package edge imports broker. The broker reaches its logs and other nodes only through interfaces. Every decision about
// replicas and leaders is made in cmd/pushd/internal/control.
//
// [Start] returns a running node, [Run] runs one until its context ends, and
// [RunDev] runs a whole throw-away cluster in one process.
//
//	config                 the settings
//	control                what package control needs from the process
//	found                  a new cluster, or the way back to the old one
//	ready drain            probes; SIGTERM
//	peers                  what nodes ask each other
//	network                the operating system's, or one of a simulation
//	readers connections    what is asked of all nodes
//	policies revocations webhooks presence pusher   adapters for those features
//	metrics                what package telemetry reads at each collection
//	debug                  profiles, the newest log lines, the settings
//
// Packages datadir, telemetry and presencelog beside this one are parts of it, too.
//
// A node stops for good ([Run] then returns why) when its disk fails, when
// its data is deleted or replaced, when its name turns out to be taken, when it
// meets another cluster and knows no member of its own, or when its own has removed it.
package node
