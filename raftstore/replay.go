package raftstore

// rewinder is a [StateMachine] that discards what it has written since its snapshot when it starts.
type rewinder interface {
	// FreedAtStart returns the disk space that this has freed. It is called once, before any entry is applied.
	FreedAtStart() int64
}

// replay is the part of a group's log that was there at its start. The disk has held the results of those entries
// before, so applying them again needs only the space that the start has freed.
type replay struct {
	last       uint64 // index
	freedBytes int64
}

func newReplay(last uint64, sm StateMachine) replay {
	r := replay{last: last}
	if sm, ok := sm.(rewinder); ok {
		r.freedBytes = sm.FreedAtStart()
	}
	return r
}

// bytesToApply returns the disk space that applying the log's entries will take.
func (g *Group) bytesToApply() int64 {
	if _, short := g.Shortage(); short { // a snapshot will replace them
		return 0
	}
	applied := g.Applied()
	unapplied := g.log.BytesAfter(applied)
	if applied >= g.replay.last {
		return unapplied
	}
	later := g.log.BytesAfter(g.replay.last)
	return later + min(g.replay.freedBytes, max(0, unapplied-later))
}
