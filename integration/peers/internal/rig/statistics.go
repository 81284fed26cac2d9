package rig

import (
	"slices"
	"time"
)

// Latencies are the durations of single operations.
type Latencies []time.Duration

// Percentile sorts the list and returns milliseconds.
func (l Latencies) Percentile(p int) float64 {
	slices.Sort(l)
	return l[(len(l)*p+99)/100-1].Seconds() * 1e3
}

// Median returns the upper of two middle values, and 0 for none.
func Median(rounds []float64) float64 {
	if len(rounds) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(rounds))[len(rounds)/2]
}

// Microseconds is the part of each of n.
func Microseconds(cpu time.Duration, n int) float64 { return cpu.Seconds() * 1e6 / float64(n) }
