package nemesis

import (
	"math"
	"time"
)

// Forever is the duration of a sync on a hung disk.
const Forever = time.Duration(math.MaxInt64)

// Volumes is a cluster on rented disks.
type Volumes interface {
	// DelaySyncs sets how long a node's syncs take, including one that is under way.
	DelaySyncs(node int, d time.Duration)
	// LeaveFree has another program fill a node's disk up to a multiple of the minimum of free space. 0 removes its files.
	LeaveFree(node int, minimums float64)
}

// DiskOutages returns the faults of disks that a site has to serve through, on one node and on all.
func DiskOutages(v Volumes) []Outage {
	delay := func(d time.Duration) func(int) func() {
		return func(node int) func() {
			v.DelaySyncs(node, d)
			return func() { v.DelaySyncs(node, 0) }
		}
	}
	leave := func(minimums float64) func(int) func() {
		return func(node int) func() {
			v.LeaveFree(node, minimums)
			return func() { v.LeaveFree(node, 0) }
		}
	}
	return []Outage{
		{Cause: "disk", Fault: onOne("a hung disk", delay(Forever))},
		{Cause: "disk", Fault: onOne("a disk that crawls", delay(3*time.Second))},
		{Cause: "disk", Harmless: true, Fault: onOne("a slow disk", delay(1500*time.Millisecond))},
		{Cause: "disk", Harmless: true, Slows: true, Fault: onAll("slow disks", delay(550*time.Millisecond))},
		{Harmless: true, Fault: onOne("a nearly full disk", leave(1.3))},
		{Harmless: true, Fault: onAll("nearly full disks", leave(1.3))},
		{Harmless: true, Fault: onAll("tight disks", leave(2.7))},
	}
}

func onOne(name string, strike func(node int) (mend func())) Fault {
	return Fault{Name: name, Strike: func(_ Cluster, node, _ int) func() { return strike(node) }}
}

func onAll(name string, strike func(node int) (mend func())) Fault {
	return Fault{Name: name, Strike: func(c Cluster, _, _ int) func() {
		var mends []func()
		for node := range c.Nodes() {
			mends = append(mends, strike(node))
		}
		return func() {
			for _, mend := range mends {
				mend()
			}
		}
	}}
}
