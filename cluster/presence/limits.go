package presence

import "time"

const (
	maxTallyEntries = 8 << 20 // topics with members at one node
	maxTallySpans   = 256     // pieces of a node's history that are here before what was before them
	tallySweep      = 10 * time.Minute
	minLeft         = 64 // members of a topic that left are remembered up to this, or as many as are there
	memberItemBytes = 40 // of an item beside its texts, about
	presenceBurst   = 50 // pushes a second about one topic; more become one
	presencePause   = 250 * time.Millisecond
	deltaPerNode    = 6 * time.Millisecond   // between a node's packets of changes, for each that gets them; the first after a lull goes at once
	minDelta        = 20 * time.Millisecond  // the least
	maxDelta        = 200 * time.Millisecond // and the most of that pause
	headEvery       = time.Second            // a node's newest version is repeated so long after a change
	pullAfter       = 300 * time.Millisecond // what is missing for so long is asked for
	askPause        = 500 * time.Millisecond // after a node did not answer
	askTimeout      = 5 * time.Second        // for an answer
	settleWithin    = time.Second            // a list waits so long for other nodes
	keepAudience    = 5 * time.Second        // a topic's members are followed after the last question about them
	farewellGrace   = 5 * time.Second        // the members of a node that stopped come back elsewhere: longer than any stream's grace
	keepDown        = 20 * time.Minute       // a dead node may come back with the members that it had
	sweepEvery      = 5 * time.Second
	longestPause    = 5 * time.Second
	maxReplicas     = 4 << 10
	maxDeltaItems   = 100     // of one packet: 1,150 bytes at most, since it must fit into memberlist's
	maxDeltas       = 32      // packets at a time; what is more, the others ask for
	maxPageItems    = 1 << 19 // of an answer, whose frame has 16 MiB
	minItemBytes    = 10
	maxAsked        = 1 << 10 // topics in one question
	maxMembersBytes = 4 << 20 // of an answer, about
	lingerBytes     = 600     // memory of a member without a connection, besides info and status
	presentBytes    = 200     // memory of a member of another node, besides its id, info and status
	viewBytes       = 64      // memory for each other node that has members in a topic
	minMemberBytes  = 6
)

// Batching in large rooms.
const (
	smallRoom        = 100                    // members or watchers; a larger room gets proportionally less of presenceBurst
	pausePerMember   = 100 * time.Microsecond // bounds a room at 10,000 writes per second
	maxPresencePause = 600 * time.Millisecond // with maxDelta, changes still arrive within a second
	maxLateWatchers  = 32                     // per batch
)
