package outbox

import (
	"time"

	"github.com/pushd/pushd/protocol"
)

// Defaults of the command's flags.
const (
	DefaultTable    = "pushd_outbox"
	DefaultInterval = 50 * time.Millisecond
	DefaultTimeout  = 10 * time.Second
)

const (
	minRows        = 32 // per round; grows with the backlog, because PostgreSQL must read each row to measure it
	maxRows        = 4 * protocol.MaxBatchEvents
	maxRoundBytes  = 4 << 20                          // exceeded by at most one row
	maxRowBytes    = protocol.MaxEventBytes + 128<<10 // a larger row is rejected without being transferred
	maxCheckedRows = 64                               // per round that reads row by row
	maxReasonBytes = 1000
	maxNameBytes   = 63 // of a user or database; PostgreSQL truncates longer ones

	maxDenials       = 32   // requests per round that end in a denial
	maxSkippedTopics = 1000 // that a sweep's queries exclude; it pages through the rows of others
	minSweepPause    = time.Second
	maxSweepPause    = time.Minute
	sweepPauseFactor = 10 // times the duration of the last sweep

	connectTimeout   = 5 * time.Second // per host
	firstBackoff     = 100 * time.Millisecond
	maxBackoff       = 3 * time.Second
	maxDenialBackoff = time.Second      // other topics wait for the next poll too
	logPeriod        = 30 * time.Second // between log lines for the same error
)
