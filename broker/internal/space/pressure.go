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
	Minimum                 int64         // bytes
	ShortFor, NearlyFullFor time.Duration // at that level or a worse one, without interruption
}

// After returns the pressure at the next measurement.
func (p Pressure) After(elapsed time.Duration, free, minimum int64) Pressure {
	next := Pressure{Level: LevelOf(free, minimum), Minimum: minimum}
	if min(p.Level, next.Level) >= Short {
		next.ShortFor = p.ShortFor + elapsed
	}
	if min(p.Level, next.Level) >= NearlyFull {
		next.NearlyFullFor = p.NearlyFullFor + elapsed
	}
	return next
}
