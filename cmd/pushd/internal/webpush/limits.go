package webpush

import "time"

// Messages.
const (
	recordBytes  = 4096                                     // the largest body that every push service must accept
	headerBytes  = saltBytes + 4 + 1 + pointBytes           // salt, record size, key length and key
	maxPayload   = recordBytes - headerBytes - 1 - tagBytes // 3,993, after the padding delimiter
	defaultTTL   = 24 * time.Hour
	maxTTL       = 28 * 24 * time.Hour
	zeroTTLGrace = 5 * time.Second // within which a message with a TTL of 0 is sent
	createdSlack = 5 * time.Second // by which an event may precede a device's first registration
)

// Devices.
const (
	maxDevices       = 20 // of a topic
	maxEndpointBytes = 2048
	maxHostBytes     = 128 // of an endpoint's host and port, which end the name of a topic
	maxBodyBytes     = 8 << 10
	changeTimeout    = 10 * time.Second // of a request that reads or changes devices
)

// Leases. A request starts within startWithin and takes at most requestTimeout, which leaves time to settle its event.
const (
	maxLeases      = 256 // per consumer and node
	leaseTime      = 15 * time.Second
	startWithin    = 3 * time.Second
	requestTimeout = 10 * time.Second
	settleTimeout  = 10 * time.Second
	ackDelay       = 2 * time.Millisecond // for which an acknowledgement waits for others to share its log entry
	pullWait       = 20 * time.Second
	idlePause      = 200 * time.Millisecond // between looks for a consumer, and after a pull that failed
	drainGrace     = 2 * time.Second        // for which a stopping node lets its requests finish
	otherPatience  = 500 * time.Millisecond // for an original's partition, on which storing a retry must not depend
)

// Retries.
const (
	retryAttempts = 8
	retryMaxAge   = "72h"
	retryShards   = 16        // topics per push service
	retryEvents   = 1_000_000 // per topic
	retryBytes    = 256 << 20 // per topic; together, a million of the largest messages
)

// Push services.
const (
	maxInFlight     = 64            // requests per service and node
	maxSlowInFlight = maxLeases / 2 // first attempts to all slow services together
	slowAfter       = time.Second
	maxServices     = 1024 // beyond which idle ones are forgotten
	tokenLifetime   = 12 * time.Hour
	tokenReuse      = 6 * time.Hour
	maxReadBytes    = 8 << 10 // of a response's body
	maxQuotedBytes  = 200     // of it, or of a transport's error, in a failure's text
	logPeriod       = time.Minute
)
