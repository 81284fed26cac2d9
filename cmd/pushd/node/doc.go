// Package node wires one pushd process: it reads the node's identity, opens
// its listeners, and fits raftstore, cluster, broker and edge together, none of
// which knows the others.
//
//	edge ──> broker ──Log──> raftstore ──Listen/Dial──> cluster.Link
//	            └──Peers──────────────────────────────────┘
//
// [Start] returns a running node, [Run] runs one until its context ends, and
// [RunDev] runs a whole throw-away cluster in one process.
//
// The reconciler, one goroutine, keeps the node in line with the catalog: it opens the
// groups that the catalog gives to this node; where the node leads the
// catalog it also registers nodes, places replicas, replaces nodes that have been
// away for longer than the grace, and removes those that are to leave; where it
// leads a partition it adds, promotes and removes that group's replicas, one
// change at a time. Every pass starts from what is there, so a pass that fails
// is simply followed by another. Seeding, splitting, spreading and repairing
// partitions, and dropping stray replicas, have goroutines of their own.
//
//	reconcile              the passes
//	catalogleader          what the catalog's leader does, beginning with its pass over the cluster
//	askcatalog             how other nodes have it do something
//	cataloglog             how the catalog view reaches the leader
//	current                what lists require of the catalog
//	divergence repair      replicas that lack retained events
//	leadpartition membership  what a partition's leader does; how a group gets its wanted replicas
//	absence leave          which nodes are away; what a node does that is removed
//	found                  a new cluster, or the way back to the old one
//	release                replicas that are others' now
//	drain silence          SIGTERM; leaders that hang
//	peers                  what nodes ask each other
//	network                the operating system's, or one of a simulation
//	status readers connections   what is asked of all nodes
//	metrics                what package telemetry reads at each collection
//	debug                  profiles, the newest log lines, the settings
//	presence               who is in a topic, where its policy allows it
//
// Packages datadir, telemetry and presencelog beside this one are parts of it, too.
//
// Promises: a replica is dropped only after its group's leader has said that
// the group does without it; the catalog forgets a node of a partition only
// once all others that the partition is to have vote; a node that the cluster
// has removed never comes back under its id.
//
// A node stops for good ([Run] then returns why) when its disk fails, when
// its name turns out to be taken, when it meets another cluster and knows no
// member of its own, or when its own has removed it.
package node
