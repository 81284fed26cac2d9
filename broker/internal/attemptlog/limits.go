package attemptlog

import "time"

const (
	maxPerWebhook = 1000     // attempts
	maxAttempts   = 400_000  // of all webhooks
	maxBytes      = 64 << 20 // of all webhooks, as a rewritten file has them
	maxText       = 1000     // bytes of each text of an attempt; the callers' own limits are lower

	recordOverhead = 160     // bytes of a record without its URL and attempts, at most
	maxPayload     = 4 << 20 // of a record; enough for maxPerWebhook attempts of the largest size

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
