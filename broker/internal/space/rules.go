// Package space decides what gives way when a partition's disks run short. It does no I/O and reads no clock.
//
// An earlier rule outranks a later one:
//
//  1. No default removes the unfinished jobs of a consumer that causes refusals.
//  2. No backlog stops topics that its reader does not cover: on a short disk, the ordinary limits apply to backlogs.
//  3. Freeing space never waits for space.
//  4. Large backlogs and the dead letters of webhooks give way before small ones.
package space

import (
	"math"
	"slices"
	"time"

	"github.com/pushd/pushd/protocol/retention"
)

const (
	// ShortGrace is how long the smallest backlogs outlast the start of a shortage. Until then, the size at which a backlog
	// gives way halves every second, so leaders cut the largest first without knowing each other's.
	ShortGrace = 5 * time.Second

	// FullGrace is the same for a nearly full disk. Compaction needs space for a moment before it frees some.
	FullGrace = 3 * time.Second

	// jobGrace is how long expired jobs wait for room for their dead letters, while the disk still accepts events.
	jobGrace = 10 * time.Second

	// Unlimited is a size that nothing reaches.
	Unlimited = math.MaxUint64
)

// Rules say what gives way in a partition.
type Rules struct {
	Level Level

	// LargeBacklog is the size from which a reader that causes no refusals loses its events beyond the ordinary limits.
	LargeBacklog uint64
	// Refuses says that a consumer's topics refuse publishes while its backlog is beyond an ordinary limit.
	Refuses bool

	// Copies says that there is room for the dead letters of events that reach a max_age.
	Copies bool
	// Expires says that a policy's max_age removes any event, without a dead letter.
	Expires bool

	// DeadLetters limits the bytes of each webhook's dead letters, and AllDeadLetters those of all webhooks together.
	DeadLetters, AllDeadLetters uint64
}

// Decide returns the rules for one of some partitions, which may all share a disk.
func Decide(p Pressure, partitions int) Rules {
	r := Rules{Level: p.Level, LargeBacklog: Unlimited, Copies: true, DeadLetters: Unlimited, AllDeadLetters: Unlimited}
	if p.Level >= Tight {
		r.LargeBacklog, r.DeadLetters = min(retention.DefaultBytes, uint64(p.Minimum)), retention.DefaultBytes
	}
	if p.Level >= Short {
		r.LargeBacklog >>= 1 + p.ShortFor/time.Second
		r.Refuses, r.AllDeadLetters = true, retention.DefaultBytes
	}
	if p.ShortFor >= ShortGrace {
		r.LargeBacklog = 0
	}
	if p.Level >= NearlyFull {
		r.Copies = false
	}
	if p.NearlyFullFor >= FullGrace {
		r.LargeBacklog, r.AllDeadLetters = 0, min(r.AllDeadLetters, uint64(p.Minimum/4)/uint64(max(1, partitions)))
		r.Expires = p.Level == Full || p.NearlyFullFor >= jobGrace
	}
	return r
}

// LimitsAge reports whether the ordinary age applies to a backlog of a size. A consumer with an older job then refuses
// publishes. No event becomes a dead letter by default: that frees nothing, and would let the consumer accept as many again.
//
// A large backlog stops before the disk is short. Jobs are never removed, so it would otherwise keep the disk at that level.
func (r Rules) LimitsAge(backlog uint64) bool { return r.Refuses || backlog >= r.LargeBacklog }

// DeadLetterLimit returns the bytes that each webhook's dead letters may keep, given those that they have now. The large
// ones share equally what the small ones leave.
func (r Rules) DeadLetterLimit(sizes []uint64) uint64 {
	left := r.AllDeadLetters
	for i, size := range slices.Sorted(slices.Values(sizes)) {
		if share := left / uint64(len(sizes)-i); size > share {
			return min(share, r.DeadLetters)
		}
		left -= size
	}
	return r.DeadLetters
}
