package node

import "time"

const (
	defaultPartitions = 3
	maxPartitions     = 64
	defaultReplicas   = 3
	maxReplicas       = 7
	defaultGrace      = 10 * time.Minute
	minGrace          = time.Second
	maxCommitInterval = 100 * time.Millisecond
	edgeGrace         = 10 * time.Second // an edge node that was away for so long is forgotten until it comes back
	maxNameBytes      = 64
	cursorKeyBytes    = 32        // of what cursors are signed by
	recentLogBytes    = 128 << 10 // of the newest log lines, in memory
	maxSocketPath     = 107       // bytes of a Unix socket's path; the kernel's
	formerMark        = "~"       // between the name of a node that lost its disk and the beginning of its former id; no name has it

	reconcilePeriod = 500 * time.Millisecond // between passes when nothing calls for one
	catchUpPeriod   = 20 * time.Millisecond  // the same while replicas of this node catch up
	changeTimeout   = 5 * time.Second        // one change to a group's replicas or to the catalog
	transferPeriod  = time.Second            // between two hand-overs of leaders by preference
	caughtUpWithin  = 2 * time.Second        // a learner that answered so long ago is not promoted
	lagging         = 10 * time.Second       // a follower that has lacked entries for so long is not up to date, for the metrics
	catalogWait     = 2 * time.Second        // for which a node that returns lets clients wait until it knows the catalog
	catalogLook     = 10 * time.Millisecond  // between looks for it
	statusTimeout   = time.Second            // asking another node how its replicas are, for a person
	leaveLinger     = 2 * time.Second        // for which a node that has left reports it; longer than a status request takes
	askTimeout      = 200 * time.Millisecond // asking another node what this one can go on without
	silenceLook     = 50 * time.Millisecond  // at least, between looks for leaders that say nothing
	silentFor       = 300 * time.Millisecond // a leader that says nothing for so long is called
	callFor         = 150 * time.Millisecond // and replaced if it does not answer within this
	heardLately     = 200 * time.Millisecond // a leader that another node has heard so lately lives
	silenceRest     = time.Second            // between taking over from one node twice
	voteLook        = 100 * time.Millisecond // between looks whether a replica has a vote: readers ask all the time, and Raft allocates for its answer
	strayFor        = 3 * time.Second        // a replica that the catalog gives to others is kept so long
	releaseFor      = 5 * time.Second        // a node that was told to drop a replica does not get it again
	defaultDrain    = 25 * time.Second       // less than the 30 s after which orchestrators kill
	stopGrace       = 3 * time.Second        // after the drain, until the node exits whatever has not stopped
	listPatience    = 2 * time.Second        // for which a list waits for the catalog's leader
	noticeLimit     = 5 * time.Second        // a stopping node serves on so that who probes it learns of it
	noticeProbes    = 3                      // probes that have to fail for a load balancer to believe it
	moveRate        = 2000                   // clients that one node takes over in a second from those that drain
	joinReminder    = 5 * time.Second        // between log lines while no member of --join answers
	joinReminderMax = time.Minute            // the longest such pause: each is twice as long as the one before
	keyPeriod       = 200 * time.Millisecond // between looks for the key of webhook secrets,
	keyHeld         = 5 * time.Second        // and once it is here, whether it still is the cluster's
	foundAgain      = 500 * time.Millisecond // between looks whether enough nodes are up to found a cluster
	keyFilePeriod   = 5 * time.Second        // between looks at the file of cluster keys
	clockFirst      = 20 * time.Millisecond  // between attempts to ask the other nodes for their time for the first time
	clockPeriod     = 10 * time.Second       // between later ones
	clockSlack      = time.Second            // the cluster's time is moved by so much at once,
	clockPatience   = time.Minute            // and by more only after most clocks have said so for so long
	retryPause      = 50 * time.Millisecond  // between looks for the catalog's leader
)
