package broker

import "time"

// Stats are numbers about the partitions of this node. Those of type uint64 count since the node started.
type Stats struct {
	Queued        int    // events that wait to be sent to their partition's leader
	Topics        int    // in the memory of this node's replicas, including deleted ones that are not yet purged
	Damaged       uint64 // events and index files whose checksum failed
	Repaired      uint64 // how many of them were repaired
	Filtered      uint64 // events that filters skipped, once per subscription
	BackwardPages uint64 // pages read with [Subscription.Before]
	Erased        uint64 // events that [Broker.EraseEvents] has erased, including repeated ones

	// OldestUnerased is for how long the oldest deletion or erasure has waited to leave this node's disk; 0: none waits.
	OldestUnerased time.Duration

	// DroppedForSubscribers counts ephemeral events dropped from the queues of slow subscriptions, or beyond a long poll's page.
	DroppedForSubscribers uint64
	// DroppedForPeers counts ephemeral events that a slow or unreachable node has not confirmed. It requires a
	// [Peers] with the method BroadcastsDropped() uint64.
	DroppedForPeers uint64
}

// Stats returns the current numbers.
func (b *Broker) Stats() Stats {
	s := Stats{Erased: b.erased.Load()}
	s.Damaged, s.Repaired = b.repairs.Counts()
	s.Filtered, s.BackwardPages, s.DroppedForSubscribers = b.hub.Counts()
	if b.options.Peers != nil {
		s.DroppedForPeers = b.options.Peers.BroadcastsDropped()
	}
	for _, p := range b.replicas() {
		s.OldestUnerased = max(s.OldestUnerased, p.OldestUnerased())
		s.Topics += p.TopicCount()
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, q := range b.queues {
		q.mu.Lock()
		s.Queued += len(q.waiting)
		q.mu.Unlock()
	}
	return s
}
