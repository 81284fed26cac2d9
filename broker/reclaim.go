package broker

import (
	"maps"
	"slices"

	"github.com/pushd/pushd/broker/internal/replica"
	"github.com/pushd/pushd/protocol/sleep"
)

// DiskLog is a [Log] whose disk space the broker manages. With any other log, deleted events are not erased, and
// compacted segments stay until the log takes a snapshot by itself. If it has the method ErasedBefore() time.Time, which
// returns a time before which all calls of Erase have had their effect, [Stats.OldestUnerased] includes the log.
type DiskLog interface {
	Log
	// Snapshot takes a snapshot of the partition and returns when it is committed. The error of a closed log is
	// [fs.ErrClosed].
	Snapshot() error
	// Space returns the free bytes, and the minimum below which events are rejected. Both are 0 if unknown.
	Space() (free, minimum int64)
	// Shrink starts to free the space of entries that are no longer needed.
	Shrink()
	// Erase starts to remove every copy of the entries that the last snapshot covers.
	Erase()
}

// reclaim runs the reclaimers of all replicas until the broker closes. They take turns, one segment each, so that only
// one copy at a time needs disk space.
func (b *Broker) reclaim() {
	reclaimers := map[*replica.Replica]*replica.Reclaimer{}
	for more := false; more && b.running.Err() == nil || sleep.For(b.running, untilTrim()); {
		more = false
		replicas := b.replicas()
		maps.DeleteFunc(reclaimers, func(p *replica.Replica, _ *replica.Reclaimer) bool { return !slices.Contains(replicas, p) })
		for _, p := range replicas {
			b.repairs.Check(p)
			if reclaimers[p] == nil {
				reclaimers[p] = replica.NewReclaimer(p, b.options.RewriteRate, b.options.Log)
			}
			switch log := b.logOf(p.ID()).(type) {
			case nil: // the replica is being opened or removed
			case DiskLog:
				more = reclaimers[p].Turn(b.running, log) || more
			default:
				reclaimers[p].Tidy()
			}
		}
	}
}
