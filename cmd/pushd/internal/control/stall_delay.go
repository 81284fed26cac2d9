package control

import "time"

const (
	// electionSyncs is about how many syncs a replica needs to follow a new leader. It stores the term, its vote and the
	// leader's first entries in turn, and each waits for the sync in progress.
	electionSyncs = 10
	maxDiskDelay  = 10 * time.Second // a disk that has just begun to hang looks like a slow one
)

// DiskDelay returns the time that this node's disk adds to an election. Lists and changes wait for so much longer.
func (n *Controller) DiskDelay() time.Duration { return diskDelay(n.store().Stall().Sync) }

// ChangePatience limits a change that a client asks this node for. It leaves time for a second attempt, because replacing a
// leader whose disk stalls can outlast the first. If this node's own disk fails requests, the client had better use another.
func (n *Controller) ChangePatience() time.Duration {
	sync := n.store().Stall().Sync
	if sync > failingSync {
		return ChangeTimeout
	}
	return ChangeTimeout + max(ChangeTimeout, diskDelay(sync))
}

// diskDelay is 0 for a disk that fails readiness, so that the client soon turns to another node.
func diskDelay(sync time.Duration) time.Duration {
	if sync > failingSync {
		return 0
	}
	return min(electionSyncs*sync, maxDiskDelay)
}
