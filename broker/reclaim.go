package broker

import (
	"maps"
	"slices"

	"github.com/pushd/pushd/broker/internal/replica"
	"github.com/pushd/pushd/protocol/sleep"
)

// Disk is the part of a [Log] that shares the disk with the segments.
type Disk = replica.Disk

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
			switch log := b.logOf(p.ID()); {
			case log == nil: // the replica is being opened or removed
			case log.Disk() == nil:
				reclaimers[p].Tidy()
			default:
				more = reclaimers[p].Turn(b.running, log.Disk()) || more
			}
		}
	}
}
