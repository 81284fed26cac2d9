package pacing

import (
	"math/rand/v2"
	"time"
)

const (
	// MaxConcurrency limits the requests in flight to one endpoint.
	MaxConcurrency = 64
	// LoanTerm is how long a loan of shares is valid. It outlasts two rounds of borrowing that time out.
	LoanTerm = time.Second
	// PollPeriod is how often a caller has to check the endpoints that wait for their rate.
	PollPeriod = 50 * time.Millisecond
)

const (
	reserveShare       = 4  // this fraction of a shared pool is only for endpoints without a request in flight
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

	demandWindow = time.Second // a node keeps the concurrency that it has used
	rateHeadroom = 2           // and this multiple of its recent rate

	breakerFailures = 5                  // in a row
	breakerMessages = 3                  // of so many events, unless the failures are plainly the endpoint's
	firstProbe      = 5 * time.Second    // after the breaker opened; doubles
	maxProbe        = 5 * time.Minute    // between probes
	earlyProbe      = 2 * time.Second    // between probes of untried events, after a rejection
	quickProbes     = 4                  // before those, each after half the pause of the next
	selectiveFor    = time.Minute        // rejections do not count after the endpoint has told events apart
	disableAfter    = 5 * 24 * time.Hour // of nothing but failures
	blockedDisable  = time.Hour          // of nothing but addresses that are not allowed

	longestPause = 36 * time.Hour   // between two failures that counts as failing; above any backoff or Retry-After
	confirmAfter = 30 * time.Minute // of failures that this node has seen without a longer pause, before it disables
)

// Jitter returns a random time between 0.8 and 1.2 times d.
func Jitter(d time.Duration) time.Duration { return d*4/5 + rand.N(d*2/5+1) }
