package space

import "time"

// Level compares a disk's free space with the minimum below which it rejects events.
type Level uint8

// The levels, from the most free space to the least.
const (
	Ample      Level = iota
	Tight            // below three times the minimum
	Short            // below twice the minimum
	NearlyFull       // below one and a half times the minimum
	Full             // below the minimum
)

// LevelOf returns the level of a disk. One that reports 0 for both is ample.
func LevelOf(free, minimum int64) Level {
	switch {
	case free < minimum:
		return Full
	case free < minimum+minimum/2:
		return NearlyFull
	case free < 2*minimum:
		return Short
	case free < 3*minimum:
		return Tight
	}
	return Ample
}

// Pressure is how short of space a partition is, and for how long it has been. The zero value is ample.
type Pressure struct {
	Level                   Level
	Free, Minimum           int64         // bytes
	ShortFor, NearlyFullFor time.Duration // at that level or a worse one, without interruption
}

// After returns the pressure at the next measurement.
func (p Pressure) After(elapsed time.Duration, free, minimum int64) Pressure {
	next := Pressure{Level: LevelOf(free, minimum), Free: free, Minimum: minimum}
	if min(p.Level, next.Level) >= Short {
		next.ShortFor = p.ShortFor + elapsed
	}
	if min(p.Level, next.Level) >= NearlyFull {
		next.NearlyFullFor = p.NearlyFullFor + elapsed
	}
	return next
}

const (
	paceHorizon = 20 * time.Second       // for which the space above the minimum has to last; cuts take less
	maxDelay    = 750 * time.Millisecond // of one write
	cutsWithin  = 2 * ShortGrace         // of a shortage, the backlogs that existed have given way and freed their space

	negligibleShare = 10 // backlogs below a tenth of the minimum have nothing to give
)

// IsNegligible reports whether backlogs of so many bytes are too small for their cut to be worth a wait.
func (p Pressure) IsNegligible(backlogs uint64) bool {
	return backlogs < uint64(p.Minimum/negligibleShare)
}

// AwaitsCuts reports whether the shortage is so recent that any backlog may still have to give way.
func (p Pressure) AwaitsCuts() bool { return p.ShortFor < cutsWithin }

// Delay returns how long a write of some bytes waits on a short disk, so that a burst cannot fill it before backlogs have
// given way. The wait is in proportion to the write's share of the space above the minimum, so small writes do not notice it.
func (p Pressure) Delay(bytes int) time.Duration {
	if p.Level < Short || p.Level == Full {
		return 0
	}
	share := float64(bytes) / float64(p.Free-p.Minimum+1)
	return time.Duration(min(share*float64(paceHorizon), float64(maxDelay))).Truncate(time.Millisecond)
}
