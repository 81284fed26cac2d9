package pusher

import (
	"time"

	"github.com/pushd/pushd/protocol"
)

const (
	maxChannelBytes    = 200
	maxSocketIDBytes   = 64
	maxAttributesBytes = 1 << 10 // of info, which names the attributes to return
	maxTriggerChannels = 100
	maxBatchEvents     = 1000
	maxBodyBytes       = 16 << 20
	maxCensusBytes     = 12 << 20 // one node's list of channels, which must fit into a frame between nodes
	maxMembers         = 1000     // of a presence channel
	maxInfoBytes       = protocol.MaxLargeInfoBytes
	maxWatchlist       = 100
	maxEventsPerSecond = 100      // client events of one connection
	maxEarlierSockets  = 32       // IDs that a recovering connection may have had
	maxRecoveryBytes   = 16 << 10 // of what the add-on adds to a subscribe
	maxBacklogBytes    = 8 << 20  // beyond it, a count or watchlist event closes the connection
	maxPromptCount     = 100      // larger subscription counts are sent once per countInterval
	entriesPerLock     = 1024     // a scan of a registry then lets the event loops in

	maxRollCalls       = 16 // joins per node that ask other nodes for their members at the same time
	maxRollCallMembers = 100
	partialTimeout     = 2 * time.Second // of a census that can do without a silent node
	rollCallTimeout    = 250 * time.Millisecond
	rollCallPause      = 5 * time.Millisecond

	cachePatience = 4 * time.Second // for a leader to confirm an empty cache; it covers an election
	cachePause    = 200 * time.Millisecond

	oldestProtocol = 5 // the Java and Android SDKs
	newestProtocol = 7

	activityTimeout = 30 * time.Second
	maxClockSkew    = 600 * time.Second // of auth_timestamp
	defaultMaxAge   = "30m"             // retention of triggered events
	cacheTime       = 30 * time.Minute
	departureGrace  = 3 * time.Second // a page can reload without vacating a channel or going offline
	countInterval   = 5 * time.Second
	countPause      = 20 * time.Millisecond // between two updates of the occupancy
	upkeepInterval  = time.Second
	policyTimeout   = 2 * time.Second
	policyRetry     = 30 * time.Second
	publishTimeout  = 10 * time.Second
)
