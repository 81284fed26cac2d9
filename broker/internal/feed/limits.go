package feed

import "time"

const (
	MaxSelectors     = 64 << 10 // topics and patterns that a feed asks for one by one
	maxSelectorBytes = 8 << 20  // their text, and the patterns' trie
	maxChange        = 4096     // topics and patterns in one call that changes what is asked for
	maxRecords       = 1024     // events of one frame
	maxNameBytes     = 255      // a node's id
	maxReadBytes     = 1 << 20  // payload of one read, after which it ends

	Tick            = time.Second            // between housekeeping of a feed
	IdleTicks       = 10                     // ticks without a reader, after which a topic is no longer asked for
	Keep            = 30 * time.Second       // after which a copied event is dropped
	Beat            = 500 * time.Millisecond // a stream reports its position at least this often
	Check           = 250 * time.Millisecond // how often a source looks for a better one, and a feed whether its source is alive
	CurrentFor      = 2 * Beat               // without a report for longer, a feed may lack events
	silence         = time.Second            // without a report, after which other replicas are asked for the leader
	SilenceLimit    = 2 * time.Second        // without a report, after which the source is given up
	LeaderBackoff   = 5 * time.Second        // for which a feed stays away from a leader that was silent
	idleCheck       = 3 * time.Second        // without an event, after which another replica is asked whether the source still leads
	maxFailedRounds = 3                      // rounds without any source, after which readers ask a replica themselves, if one serves reads
	outagePause     = 10 * time.Second       // between requests for a stream while no replica serves reads
	renewPeriod     = 5 * time.Second        // between streams that replace one that has skipped events, since each costs its source
	waitPerSelector = 500 * time.Microsecond // that a request adds to SilenceLimit for its first frame
	retryPause      = 20 * time.Millisecond  // after a stream has ended
)
