package node

import (
	"time"

	"github.com/pushd/pushd/cmd/pushd/internal/peercall"
)

const (
	defaultPartitions = 3
	maxPartitions     = 64
	defaultReplicas   = 3
	maxReplicas       = 7
	defaultGrace      = 10 * time.Minute
	minGrace          = time.Second
	maxCommitInterval = 100 * time.Millisecond
	maxNameBytes      = 64
	recentLogBytes    = 128 << 10 // of the newest log lines, in memory
	maxSocketPath     = 107       // bytes of a Unix socket's path; the kernel's

	catalogWait     = 2 * time.Second // for which a node that returns lets clients wait until it knows the catalog
	statusTimeout   = peercall.StatusTimeout
	censusTimeout   = 10 * time.Second  // for a Pusher query, which needs every node; a silent one is given up sooner
	surveyTimeout   = 2 * statusTimeout // for a response that a request needs; it outlasts a pause of a second
	askTimeout      = peercall.AskTimeout
	defaultDrain    = 25 * time.Second       // less than the 30 s after which orchestrators kill
	stopGrace       = 3 * time.Second        // after the drain, until the node exits whatever has not stopped
	noticeLimit     = 5 * time.Second        // a stopping node serves on so that who probes it learns of it,
	afterNotice     = 20 * time.Second       // or for longer, until so much of the drain timeout is left
	afterReconnects = time.Second            // of the drain timeout that is left when the last client is told to reconnect
	noticeLook      = 20 * time.Millisecond  // between looks whether they have
	handOverPause   = 50 * time.Millisecond  // between looks for leaderships that returned to a draining node
	moveRate        = 2000                   // clients that one node takes over in a second from those that drain
	joinReminder    = 5 * time.Second        // between log lines while no member of --join answers
	joinReminderMax = time.Minute            // the longest such pause: each is twice as long as the one before
	keyPeriod       = 200 * time.Millisecond // between looks for the key of webhook secrets,
	keyHeld         = 5 * time.Second        // and once it is here, whether it still is the cluster's
	foundAgain      = 500 * time.Millisecond // between looks whether enough nodes are up to found a cluster
	keyFilePeriod   = 5 * time.Second        // between looks at the file of cluster keys
)
