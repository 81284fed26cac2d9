// Package nemesis is the list of what can go wrong in a cluster, for tests that
// have it go wrong: simulations of whole nodes, and real processes. Such a test
// says how its cluster does a thing, as a [Cluster]; a [Fault] says what is done.
package nemesis

import "time"

// Cluster is what faults need of a cluster. Its nodes are counted from 0.
type Cluster interface {
	Nodes() int
	Crash(node int)   // ends the process at once
	Stop(node int)    // asks the process to end, and waits for it
	Start(node int)   // does nothing if the node runs
	Freeze(node int)  // stops the process, which goes on later
	Thaw(node int)    // ends that
	Starve(node int)  // lets the process run for short moments only, until Thaw
	Cut(from, to int) // loses what one node sends to another
	Lose(node int)    // loses a quarter of the node's packets, and delays the others
	Heal()            // ends all that Cut and Lose do
	Fill(node int)    // leaves no room on the disk
	Clear(node int)   // ends that
	Wipe(node int)    // takes all files of a node that is down
	Flip(node int)    // changes bits in the files of a node that runs
	Copy(node int)    // starts a process on a copy of the node's files, and waits until that has ended
}

// Clocks is a cluster whose nodes have wall clocks of their own.
type Clocks interface {
	SetClock(node int, ahead time.Duration)
}

// Members is a cluster that nodes can join, and leave for good.
type Members interface {
	JoinOrLeave(node int)
}

// Disks is a cluster whose disks can fail.
type Disks interface {
	// FailWrites makes every write of a node fail. mend returns once the node has exited, or has had time to.
	FailWrites(node int) (mend func())
}

// Fault is one thing that goes wrong.
type Fault struct {
	Name string
	// Strike does it to a node, and returns how to mend it. A few faults also need another node.
	Strike func(c Cluster, node, other int) (mend func())

	Pair   bool // both nodes have it
	All    bool // every node has it: nobody can publish until it is mended
	Slow   bool // left out where time is short
	Damage bool // takes what was stored. Only one node may have such faults, since events have three copies and two are needed
}

// Of returns the faults that a cluster can have.
func Of(c Cluster) []Fault {
	list := append([]Fault(nil), common...)
	if clocks, ok := c.(Clocks); ok {
		list = append(list,
			Fault{Name: "wall clock two days ahead", Strike: func(_ Cluster, node, _ int) func() { return setClock(clocks, node, 48*time.Hour) }},
			Fault{Name: "wall clock five hours behind", Strike: func(_ Cluster, node, _ int) func() { return setClock(clocks, node, -5*time.Hour) }})
	}
	if members, ok := c.(Members); ok {
		list = append(list, Fault{Name: "a node joins or leaves", Strike: func(_ Cluster, node, _ int) func() {
			members.JoinOrLeave(node)
			return func() {}
		}})
	}
	if disks, ok := c.(Disks); ok {
		list = append(list, Fault{Name: "failing disk", Strike: func(_ Cluster, node, _ int) func() { return disks.FailWrites(node) }})
	}
	return list
}

func setClock(c Clocks, node int, ahead time.Duration) func() {
	c.SetClock(node, ahead)
	return func() { c.SetClock(node, 0) }
}

var common = []Fault{
	{Name: "crash", Strike: func(c Cluster, node, _ int) func() {
		c.Crash(node)
		return func() { c.Start(node) }
	}},
	{Name: "crash and start at once", Strike: func(c Cluster, node, _ int) func() {
		c.Crash(node)
		c.Start(node)
		return func() {}
	}},
	{Name: "crash of all nodes", All: true, Strike: func(c Cluster, _, _ int) func() {
		for i := range c.Nodes() {
			c.Crash(i)
		}
		return func() {
			for i := range c.Nodes() {
				c.Start(i)
			}
		}
	}},
	{Name: "planned stop", Strike: func(c Cluster, node, _ int) func() {
		c.Stop(node)
		return func() { c.Start(node) }
	}},
	{Name: "frozen process", Strike: func(c Cluster, node, _ int) func() {
		c.Freeze(node)
		return func() { c.Thaw(node) }
	}},
	{Name: "too little CPU", Slow: true, Strike: func(c Cluster, node, _ int) func() {
		c.Starve(node)
		return func() { c.Thaw(node) }
	}},
	{Name: "cut off from all", Strike: func(c Cluster, node, _ int) func() {
		mute(c, node)
		return deafen(c, node)
	}},
	{Name: "heard by nobody", Strike: func(c Cluster, node, _ int) func() { return mute(c, node) }},
	{Name: "hears nobody", Strike: func(c Cluster, node, _ int) func() { return deafen(c, node) }},
	{Name: "dead link between two", Pair: true, Strike: func(c Cluster, node, other int) func() {
		c.Cut(node, other)
		c.Cut(other, node)
		return c.Heal
	}},
	{Name: "link between two dead one way", Slow: true, Pair: true, Strike: func(c Cluster, node, other int) func() {
		c.Cut(node, other)
		return c.Heal
	}},
	{Name: "a quarter of packets lost", Slow: true, Strike: func(c Cluster, node, _ int) func() {
		c.Lose(node)
		return c.Heal
	}},
	{Name: "full disk", Strike: func(c Cluster, node, _ int) func() {
		c.Fill(node)
		return func() { c.Clear(node) }
	}},
	{Name: "back with an empty disk", Slow: true, Damage: true, Strike: func(c Cluster, node, _ int) func() {
		c.Crash(node)
		c.Wipe(node)
		c.Start(node)
		return func() {}
	}},
	{Name: "flipped bits", Slow: true, Damage: true, Strike: func(c Cluster, node, _ int) func() {
		c.Flip(node)
		return func() {}
	}},
	{Name: "flipped bits, then a restart", Slow: true, Damage: true, Strike: func(c Cluster, node, _ int) func() {
		c.Flip(node)
		c.Crash(node)
		return func() { c.Start(node) }
	}},
	{Name: "copied data folder started", Slow: true, Strike: func(c Cluster, node, _ int) func() {
		c.Copy(node)
		return func() {}
	}},
}

// mute loses all that a node sends.
func mute(c Cluster, node int) (mend func()) {
	for other := range c.Nodes() {
		if other != node {
			c.Cut(node, other)
		}
	}
	return c.Heal
}

// deafen loses all that is sent to a node.
func deafen(c Cluster, node int) (mend func()) {
	for other := range c.Nodes() {
		if other != node {
			c.Cut(other, node)
		}
	}
	return c.Heal
}
