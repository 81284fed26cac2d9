package control

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pushd/pushd/cluster"
	"github.com/pushd/pushd/protocol/sleep"
	"github.com/pushd/pushd/raftstore"
)

// A throttled link passes heartbeats, so Raft keeps a leader that replicates too little. Late commits alone prove nothing,
// since overload and slow disks cause them too. They only start a comparison of links, and the leader steps back if its
// followers have a much faster link to each other than it has to them.

const (
	throttleLook  = time.Second
	lateLooks     = 2                // after which links are compared
	timelyLooks   = 10               // in a row, after which the late ones are forgotten
	standAsideFor = 5 * time.Second  // longer than an election takes
	throttledRest = 30 * time.Second // after a node has stepped back
	lateRest      = 5 * time.Second  // after it has found a late entry in a group that it still leads
	retestEvery   = 10 * time.Second

	checkTheLink = "check its limits on bandwidth, and what else uses the link"
)

// backlog is what a node remembers of a group between two looks.
type backlog struct {
	lastIndex uint64 // 0 unless this node led the group
	late      int    // looks that found a late entry
	timely    int    // looks since then that found none, while this node led
}

// next returns the backlog after another look. An entry is late if this node led at the last look, and does not know by now
// that a quorum has stored it. So a leadership that is lost and handed back again and again counts too.
func (b backlog) next(g *raftstore.Group, self string) backlog {
	progress := g.Progress()
	switch {
	case b.lastIndex == 0:
	case isQuorum(g, func(id string) bool { return id == self || progress[id].Acked >= b.lastIndex }):
		b.timely++
	default:
		b.late, b.timely = b.late+1, 0
	}
	if b.timely >= timelyLooks {
		b.late = 0
	}
	b.lastIndex = 0
	if g.IsLeader() {
		b.lastIndex = g.LastIndex()
	}
	return b
}

// throttleWatch finds out whether this node's link keeps its groups from committing.
type throttleWatch struct {
	n          *Controller
	throttled  atomic.Bool               // it has given up its leaderships, and is handed none
	comparing  atomic.Bool               // see compare
	restsUntil atomic.Pointer[time.Time] // see rest; only run changes it
}

// run watches until ctx ends. Unlike the reconciler, it never waits for a commit.
func (w *throttleWatch) run(ctx context.Context) {
	var backlogs map[*raftstore.Group]backlog
	var retested time.Time
	for sleep.For(ctx, untilNextLook()) {
		var late *raftstore.Group
		backlogs, late = w.look(backlogs)
		switch {
		case late != nil:
			clear(backlogs)
			w.compare(ctx, late)
		case w.throttled.Load() && !w.rests() && time.Since(retested) >= retestEvery:
			w.retest(ctx)
			retested = time.Now()
		}
	}
}

// untilNextLook returns the time to a multiple of the period, when an idle node wakes anyway. It skips one that is so near that
// a new entry would seem late.
func untilNextLook() time.Duration {
	wait := throttleLook - time.Duration(time.Now().UnixNano())%throttleLook
	if wait < throttleLook*3/4 {
		wait += throttleLook
	}
	return wait
}

// look returns the next backlogs of all groups, and a group whose entries have long been late, if there is one.
func (w *throttleWatch) look(before map[*raftstore.Group]backlog) (after map[*raftstore.Group]backlog, late *raftstore.Group) {
	after = map[*raftstore.Group]backlog{}
	for _, g := range w.n.allGroups() {
		after[g] = before[g].next(g, w.n.dir.NodeID)
		if after[g].late > before[g].late && g.IsLeader() {
			w.rest(lateRest)
		}
		if after[g].late >= lateLooks && w.n.isReplaceable(g) {
			late = g
		}
	}
	return after, late
}

// compare steps back if a group's other voters have much faster links. Meanwhile this node rests, so that two nodes cannot each
// count on the other to lead.
func (w *throttleWatch) compare(ctx context.Context, g *raftstore.Group) {
	w.comparing.Store(true)
	defer w.comparing.Store(false)
	if w.n.hasSlowestLink(ctx, g) {
		w.stepBack()
	}
}

// stepBack gives up every group that can elect another leader. A transfer would wait behind the entries that fill the link.
func (w *throttleWatch) stepBack() {
	w.rest(throttledRest)
	w.throttled.Store(true)
	w.n.log.Warn("this node's link to the others is throttled, so it gives up its leaderships; " + checkTheLink)
	for _, g := range w.n.allGroups() {
		if w.n.isReplaceable(g) {
			g.StandAside(standAsideFor)
		}
	}
}

// rest keeps this node from measuring its link for others, and from counting as a better leader. Bursts on a full link cause
// elections, and a load that fills any link would move from one leader to the next without a pause.
func (w *throttleWatch) rest(d time.Duration) {
	until := time.Now().Add(d)
	if before := w.restsUntil.Load(); before == nil || until.After(*before) {
		w.restsUntil.Store(&until)
	}
}

func (w *throttleWatch) rests() bool {
	if w.comparing.Load() { // first, since a comparison can end by setting restsUntil
		return true
	}
	until := w.restsUntil.Load()
	return until != nil && time.Now().Before(*until)
}

// retest ends the verdict once the link passes the test that it has failed.
func (w *throttleWatch) retest(ctx context.Context) {
	others := slices.DeleteFunc(w.n.livingStorage(), func(node cluster.Node) bool { return node.ID == w.n.dir.NodeID })
	carries := func(node cluster.Node) bool { return w.n.carries(ctx, node.ID, slowBurst) }
	if len(others) > 0 && !slices.ContainsFunc(retestTargets(others), carries) {
		return
	}
	w.throttled.Store(false)
	w.n.log.Info("this node's link to the others has recovered")
}

// retestTargets returns the nodes to which a retest measures the link, in random order. Of two, it returns both: one may be
// throttled itself, and either completes a quorum. Of more, it returns one: each further try could find a node to which the
// link was never slow, such as one in the same zone.
func retestTargets(others []cluster.Node) []cluster.Node {
	rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	if len(others) > 2 {
		return others[:1]
	}
	return others
}

// isReplaceable reports whether the other voters of a group that are up could elect a leader without this node.
func (n *Controller) isReplaceable(g *raftstore.Group) bool {
	return isQuorum(g, func(id string) bool { return id != n.dir.NodeID && n.mayLead(id) })
}
