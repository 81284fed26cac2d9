package dispatch

import "time"

const (
	defaultConcurrency = 8 // requests in flight to one endpoint
	defaultAttempts    = 24
	maxAttempts        = 1000
	defaultMaxAge      = 72 * time.Hour
	maxMaxAge          = 30 * 24 * time.Hour

	maxSecrets        = 3 // that sign at a time
	secretOverlap     = 24 * time.Hour
	secretRetryWindow = 24 * time.Hour // in which a repeated registration returns the secret
	maxTypes          = 128
	maxHeaders        = 20
	maxHeaderBytes    = 4 << 10
	maxDescription    = 1024
	maxRate           = 1e6

	idPrefix       = "wh_"
	idLength       = 16                    // characters after the prefix
	keyTimeout     = 5 * time.Second       // a node waits for the key of secrets
	changeTries    = 8                     // of a change that conflicts with concurrent ones
	listAtOnce     = 16                    // webhooks of a list that are asked about at a time
	warningTimeout = 2 * time.Second       // a successful test waits to learn whether events are delayed
	electionWait   = 5 * time.Second       // a change waits for an election
	retryPeriod    = 50 * time.Millisecond // between tries of a change, and between looks for the key
	replayPause    = 10 * time.Millisecond // the first pause between tries of a replay
)
