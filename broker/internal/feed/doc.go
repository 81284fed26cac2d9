// Package feed gives readers the events of partitions that this node does not hold.
//
// Each such partition that is read here has one [Feed]. It keeps a stream from a replica, preferably the leader, and
// copies the newest events of the topics that readers on this node follow. So an event crosses the network once for
// each node, however many readers the node has. The feed wakes the readers as a replica here would.
//
// # What a feed has
//
// The feed tells its source which topics and patterns it wants: its interests. Each interest has a position called
// since, and the feed has every matching event after it. The feed serves a reader whose position is at or after the
// since of all its selectors. Any other reader reads at another node until it gets there. When the feed drops an old
// event, it raises since only for the interests that match the event. So a busy topic does not disturb readers of a
// quiet one.
//
// While no replica serves the partition, readers keep waiting, and the feed retries for all of them.
//
// # Concurrency
//
// All exported methods may be called by any goroutine. The set's lock is taken before a feed's. Readers are woken
// without locks.
package feed
