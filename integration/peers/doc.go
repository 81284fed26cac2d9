// Package peers compares pushd with other servers, in one run on one machine, and
// writes the results to the guide's page of benchmarks, the details to README.md,
// and the conditions of each run to ../bench/README.md:
//
//	make compare               all of it, in about 40 minutes
//	make compare ONLY=Publish  one benchmark
//
// With another build of pushd as one more contestant, the run also prints every row's ratio to that build, and
// whether it is beyond the noise. The page gets none of the other build's figures:
//
//	PUSHD_BASELINE=/path/to/pushd make compare
//
// To hold many WebSockets on storage and edge nodes, kill an edge, and measure what an outage and 50 edge nodes cost:
//
//	make fleet PUSHD_SOCKETS=100000
//
// To measure the bytes that reach the disk once the files have turned over, on one node and on a cluster with faults:
//
//	make writes
//	make writes ONLY=deletions
//
// To measure the memory of storage nodes, and what a small machine serves:
//
//	make footprint PUSHD_BASELINE=/path/to/pushd
//	make footprint ONLY=small
//
// To measure what a reconnect storm or bulk work does to other users, beside PUSHD_BASELINE if it is set:
//
//	make overload
//	make overload ONLY=storm-rsa/current PUSHD_PERCENT=10
//
// It is a module of its own, so that the other servers stay out of pushd's
// dependencies. Rounds alternate (A B C A B C …): whatever changes on the machine
// meanwhile meets all alike. There are 3, or as many as PUSHD_ROUNDS says.
//
// This package has the benchmarks, and the loads that belong to one subject. What they share is below internal:
//
//	peer     single servers: pushd, centrifuge, NATS, JetStream and Nchan
//	cluster  clusters of pushd and of JetStream
//	crowd    the load generator
//	report   the tables, and the pages that hold them
//	proc     processes, with their CPU and memory
//	disks    slow and metered disks
//	rig      settings, builds and statistics
//
// # One server and its clients
//
// Deliver, Steady, Requests and Connections compare pushd with centrifuge as a library,
// nats-server and Nchan (Debian's packages nginx and libnginx-mod-nchan, or
// PUSHD_PEERS_NGINX and PUSHD_PEERS_NCHAN for the two files). The server has one
// CPU, with GOMAXPROCS=1, and the clients another. A crowd of raw sockets on one
// thread speaks to all of them alike. It fails if a reader misses an event, gets
// one twice or out of order. CPU is the server process's, by the clock that the
// kernel keeps for it: on loopback that includes what the kernel does to deliver.
// Memory is what the process has in use as it is, whatever its garbage collector
// has yet to do. "An event at a time" means that the next one is published when
// every reader has the last. SteadySynced compares pushd with one JetStream server in the same way.
//
// # Clusters
//
// Publish and Failover compare three nodes of pushd with three of JetStream, every
// event on three nodes. Publishers are this process, over a connection to each
// node. What an answer means differs: pushd's says that two nodes have synced the
// event; JetStream's default syncs every two minutes, and with sync_interval always
// before each answer. pushd also remembers the events' ids; JetStream is given none,
// which is its cheaper way. JetStream runs with one stream and with three, and each cell of a
// table has the better median; the run prints both. The clusters that are not measured at the moment idle.
//
// Path adds two nodes that store nothing. A crowd publishes on one and subscribes on the other.
// Zones adds delays between those five nodes, and to their syncs.
//
// The four benchmarks Consumers* compare workers with those of a JetStream pull consumer
// of three replicas. Both wait until their acknowledgements are confirmed.
//
// # Webhooks and HTTP/2
//
// WebhookRate and WebhookIsolation send to hosts on loopback, which another process serves. HTTP2 compares WebSockets,
// SSE and long polls over TLS with centrifuge's and Nchan's. PUSHD_PERCENT shrinks all three, and then the page is not written.
package peers
