package raftstore

import (
	"errors"
	"time"
)

var errStandsAside = errors.New("this replica stands aside, so that another one is elected")

// StandAside makes the other voters elect a leader among themselves. Unlike a transfer, that needs no follower that has
// caught up, and the outcome of uncommitted entries is unknown. For the given time, this replica sends no heartbeats and
// does not stand for election, which its newer log could win. It still votes and follows. If the others have no quorum,
// the group has no leader meanwhile.
//
// A leader also discards the appends that are on their way, which could fill a slow link long after the election. Other
// groups resend theirs.
func (g *Group) StandAside(d time.Duration) {
	g.asideUntil.Store(new(time.Now().Add(d)))
	for node := range g.Progress() {
		if s := g.store.mux.link(node, purposeData).connected(); s != nil {
			s.abort(errStandsAside)
		}
	}
}

func (g *Group) standsAside() bool {
	until := g.asideUntil.Load()
	return until != nil && time.Now().Before(*until)
}
