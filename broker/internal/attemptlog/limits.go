package attemptlog

import "time"

// places are the limits of a log, in attempts.
type places struct {
	reserved int // that a webhook keeps, unless the log is full
	shared   int // of all webhooks, up to which each may keep more than that
	total    int // of all webhooks
}

var defaultPlaces = places{reserved: reservedAttempts, shared: sharedAttempts, total: maxAttempts}

const (
	reservedAttempts = 1000
	sharedAttempts   = 100_000
	maxAttempts      = 400_000
	maxBytes         = 64 << 20 // of all webhooks, as a rewritten file has them
	maxText          = 1000     // bytes of each text of an attempt; the callers' own limits are lower

	recordOverhead = 160      // bytes of a record without its URL and attempts, at most
	maxPayload     = 4 << 20  // of a record
	runBytes       = 64 << 10 // from which a run takes no more attempts; this bounds a record, and each copy under the mutex
	undatedBatch   = 1000     // the most attempts of a webhook that a writer without drop times saves at once

	maxDiskBytes = 256 << 20 // of the file and its replacement together
	minRewrite   = 1 << 20   // a smaller file is not rewritten for its size
	rewriteStep  = 4 << 20   // bytes by which a rewrite advances per flush
	writeBuffer  = 256 << 10
	readTries    = 6 // after which an I/O error counts as damage

	flushPeriod  = time.Second
	retryPeriod  = 10 * time.Second // after an I/O error, or without free space
	erasePeriod  = 30 * time.Second // between the starts of two rewrites that erase
	closeTimeout = 3 * time.Second
)
