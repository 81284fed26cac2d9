package pulls

import "time"

// Limits of pulls.
const (
	MaxBytes      = 4 << 20  // of a response, unless its first event alone has more
	MaxWaiting    = 1024     // waiting pulls per consumer and node
	maxAllWaiting = 64 << 10 // per node
)

const (
	pullPatience   = 5 * time.Second // for a partition without a leader; replacing one whose disk hangs takes about 4 s
	searchPatience = 3 * time.Second // for leaders that respond, but have not yet found an event
	settlePatience = 10 * time.Second
	callTimeout    = 2 * time.Second        // of a survey; a call to a leader checks so often whether it still leads
	takeTimeout    = 5 * time.Second        // as long as a leader waits for its log entry
	takeGrace      = 400 * time.Millisecond // for which a pull that holds leases waits for further partitions
	surveyGrace    = 50 * time.Millisecond  // for which a survey that has enough waits for further nodes
	firstPause     = 10 * time.Millisecond  // before a call is repeated; it doubles
	maxPause       = 500 * time.Millisecond
	maxSettlePause = 100 * time.Millisecond
	callsAtOnce    = 16 // of a call to all leaders
)
