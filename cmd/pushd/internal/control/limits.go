package control

import (
	"time"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/cmd/pushd/internal/peercall"
)

// ChangeTimeout limits one change to a group's replicas or to the catalog.
const ChangeTimeout = 5 * time.Second

const (
	maxPartitions  = catalog.MaxPartitions
	edgeGrace      = 10 * time.Second // an edge node that was away for so long is forgotten until it comes back
	cursorKeyBytes = 32               // of what cursors are signed by
	formerMark     = "~"              // between the name of a node that lost its disk and the beginning of its former id; no name has it

	reconcilePeriod = 500 * time.Millisecond // between passes when nothing calls for one
	catchUpPeriod   = 20 * time.Millisecond  // the same while replicas of this node catch up
	transferPeriod  = time.Second            // between two hand-overs to the same preferred leader
	yieldWithin     = 2 * time.Second        // a leader with a full disk has handed over, if it can
	plannedDrain    = ChangeTimeout / 2      // for which a leader waits for its deliveries before it hands over
	yieldDrain      = 200 * time.Millisecond // for which a leader that cannot serve waits for its deliveries, while requests wait for it
	caughtUpWithin  = 2 * time.Second        // a learner that answered so long ago is not promoted
	lagging         = 10 * time.Second       // a follower that has lacked entries for so long is not up to date, for the metrics
	catalogLook     = 10 * time.Millisecond  // between looks for it
	leaveLinger     = 2 * time.Second        // for which a node that has left reports it; longer than a status request takes
	silenceLook     = 50 * time.Millisecond  // at least, between looks for leaders that say nothing
	silentFor       = 300 * time.Millisecond // a leader that says nothing for so long is called
	callFor         = 150 * time.Millisecond // and replaced if it does not answer within this
	heardLately     = 200 * time.Millisecond // a leader that another node has heard so lately lives
	silenceRest     = time.Second            // between taking over from one node twice in one silence
	voteLook        = 100 * time.Millisecond // between looks whether a replica has a vote: readers ask all the time, and Raft allocates for its answer
	strayFor        = 3 * time.Second        // a replica that the catalog gives to others is kept so long
	releaseFor      = 5 * time.Second        // a node that was told to drop a replica does not get it again
	listPatience    = 4 * time.Second        // for which a list waits for the catalog's leader
	retryPause      = 50 * time.Millisecond  // between looks for the catalog's leader
	statusTimeout   = peercall.StatusTimeout
	askTimeout      = peercall.AskTimeout
)
