package inbound

import "time"

const (
	// MaxSources limits the sources of a node.
	MaxSources = 1000

	maxSecrets     = 4
	minSecretBytes = 16
	maxSecretBytes = 1024
	maxPrefixBytes = 64

	maxResends = 32 // expired copies of one event that are looked up; a later resend is stored without deduplication

	bodyHashBytes = 16               // in the id of an event whose provider has repeated an id
	erasedRetries = 10 * time.Minute // after an event that was erased, its id alone marks a retry; the deduplication window

	clockTolerance = 300 * time.Second // between a signed timestamp and this node's clock
	storeTimeout   = 7 * time.Second   // leaves time to respond within 8 s; GitHub waits for 10 s
	logPeriod      = 10 * time.Second  // between log lines about one source and result
)
