package webhook

import "time"

const (
	defaultConcurrency = 8    // requests in flight to one endpoint
	maxConcurrency     = 64   // the same, at most
	window             = 64   // events that a reader is done with and whose progress is not replicated
	minReadAhead       = 16   // open events of a reader; more with more concurrency
	reserveShare       = 4    // this fraction of a shared pool is only for endpoints without a request in flight
	offerEvents        = 512  // new events that are offered at once
	maxOffers          = 8192 // of an event to a reader, after which the dispatcher's lock is released

	minPerHost         = 32 // the limit of requests in flight to one host and port,
	hostFactor         = 3  // or this times its highest concurrency, which then fits an owner's half beside the reserve
	defaultConnections = 2048
	minPerNode         = 16 // slots, however few connections there are
	maxPerNode         = 8192
	maxBytesInFlight   = 64 << 20 // of events; the last request can exceed it

	moderateAnswer   = 250 * time.Millisecond // from which an endpoint does not count as prompt
	slowAnswer       = time.Second
	connectingPerCPU = 1                     // requests that may need a TLS handshake,
	connectingFor    = 6 * time.Millisecond  // each until it has a connection or for this long
	maxSending       = 256                   // other requests,
	sendingFor       = 50 * time.Millisecond // each for this long
	idleTrustedFor   = time.Second           // after which the transport may have closed a connection to make room

	loanPeriod   = 100 * time.Millisecond // between rounds of borrowing
	loanTimeout  = 400 * time.Millisecond // of a round
	loanTerm     = time.Second            // outlasts two rounds that time out
	maxBorrowing = 1024                   // webhooks in a round
	demandWindow = time.Second            // a node keeps the concurrency that it has used
	rateHeadroom = 2                      // and this multiple of its recent rate

	saveSettles  = 256                    // events that readers of a partition are done with, after which progress is replicated at once
	saveReader   = 48                     // the same of one reader, with its requests in flight
	saveAfter    = 250 * time.Millisecond // the longest that progress waits otherwise
	saveApart    = 5 * time.Millisecond   // the least between two
	saveTimeout  = 5 * time.Second
	maxSaveBytes = 128 << 10 // of one log entry
	staleFloor   = 10_000    // positions by which a saved floor may lag before it is saved along with others

	attemptTimeout = 15 * time.Second // a whole exchange
	maxAnswerBytes = 64 << 10         // read of an answer; what is longer costs the connection
	keptAnswer     = 2 << 10          // shown to the owner
	loggedAnswer   = 256              // of a refusal, remembered with its attempt

	maxRetryAfter   = 24 * time.Hour
	defaultAttempts = 24
	maxAttempts     = 1000
	defaultMaxAge   = 72 * time.Hour
	maxMaxAge       = 30 * 24 * time.Hour
	poisonAttempts  = 3                  // an event that its endpoint calls malformed or too large
	readRetry       = 5 * time.Second    // an event that could not be read, or a dead letter that could not be stored
	breakerFailures = 5                  // in a row
	breakerMessages = 3                  // of so many events, unless the failures are plainly the endpoint's
	firstProbe      = 5 * time.Second    // after the breaker opened; doubles
	maxProbe        = 5 * time.Minute    // between probes
	earlyProbe      = 2 * time.Second    // between probes of untried events, after a rejection
	quickProbes     = 4                  // before those, each after half the pause of the next
	selectiveFor    = time.Minute        // rejections do not count after the endpoint has told events apart
	failingEvent    = 5 * time.Minute    // of failures until one is told of them
	disableAfter    = 5 * 24 * time.Hour // of nothing but failures
	blockedDisable  = time.Hour          // of nothing but addresses that are not allowed

	lullPerReader = time.Millisecond // after a check for expiring events that found none, for each reader that it visited,
	maxLull       = time.Second      // and at most this

	expiryPeriod   = 100 * time.Millisecond // between checks for expiring events
	marginShare    = 4                      // the expiry margin is at most this fraction of the topic's max_age
	maxMargin      = time.Minute            // and at most this
	workingMargin  = 5 * time.Second        // or this, while the endpoint accepts events
	deadBatch      = 512                    // dead letters published at once
	deadBatchBytes = 1 << 20                // payload after which a batch ends
	minDeadError   = 303                    // bytes of a dead letter's error that may displace the event's own headers
	expireAtOnce   = 16                     // batches in flight per partition
	flushTimeout   = 500 * time.Millisecond // a planned hand-over waits for dead letters
	maxSalvaged    = 64 << 10               // removed events per partition that await their dead letter

	verifyFor      = 24 * time.Hour   // an endpoint is asked to agree
	maxVerifyDelay = 10 * time.Minute // between two times
	origin         = "pushd"          // default of WebHook-Request-Origin

	maxSecrets        = 3 // that sign at a time
	secretOverlap     = 24 * time.Hour
	secretRetryWindow = 24 * time.Hour // in which a repeated registration returns the secret
	maxURL            = 2048
	maxTypes          = 128
	maxHeaders        = 20
	maxHeaderBytes    = 4 << 10
	maxDescription    = 1024
	maxRate           = 1e6

	maxGaps      = 1024     // topics whose next event tells of a gap
	maxGapEvents = 64 << 10 // events about gaps per partition that await their publish
	maxLogged    = 1000     // attempts remembered of one webhook
	minLogged    = 16       // the same, where there are many
	maxAllLogged = 400_000  // in all, about 64 MiB

	pollPeriod    = 50 * time.Millisecond  // looks at who leads what, at the catalog, and at what is due again
	idlePeriod    = 500 * time.Millisecond // the same while there are no webhooks
	drainTimeout  = 5 * time.Second        // a planned hand-over waits for requests
	idPrefix      = "wh_"
	idLength      = 16 // characters after the prefix
	messagePrefix = "msg_"
	findPeriod    = 10 * time.Millisecond
	keyTimeout    = 5 * time.Second  // a node waits for the key of secrets
	followTimeout = time.Second      // a node waits for a change that another has made
	takeUpTimeout = 5 * time.Second  // and the maker of the change for the leaders to go by it
	askTimeout    = 2 * time.Second  // of other nodes
	confirmedFor  = time.Second      // expiry trusts a confirmed catalog
	quorumWait    = 5 * time.Second  // a new leader waits for the catalog's quorum before it asks its peers
	sweepPeriod   = 10 * time.Minute // between looks for consumers without a webhook
	orphanAge     = time.Hour        // after which a consumer is no part of a registration that is still under way
	listAtOnce    = 16               // webhooks of a list that are asked about at a time
	replaySuffix  = "/replay"
	maxReplays    = 8 // in progress per webhook
	changeTries   = 8 // of a change that conflicts with concurrent ones
	replayTurns   = 4 // one of so many requests is a replay's while there are others

	rewindPatience = 2 * time.Second // an ordered replay waits for the requests in flight

	redeliverySuffix = replaySuffix + "-dead"
	redeliverTimeout = 10 * time.Second // for the leader of the dead letters to confirm a request
	redeliveryAhead  = 128              // dead letters that are ready to be sent
	maxRemembered    = 64 << 10         // webhook-ids that a redelivery sends only once
	maxOwedLetters   = 1000             // dead letters that one listing reads to find the events that have failed again,
	maxOwedBytes     = 16 << 20         // and their payloads
)
