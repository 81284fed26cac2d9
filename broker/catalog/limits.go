package catalog

import "time"

const (
	maxPolicies      = 10_000
	maxSnapshotBytes = 1 << 30 // of the catalog
	maxNodes         = 10_000
	maxRemoved       = 1024 // removed nodes that are remembered
	maxConsumers     = 10_000
	maxWebhooks      = 20_000 // each may have a second consumer, which replays old events
)

const (
	leaseTime  = 4 * time.Second         // for which a confirmation keeps a view fresh
	renewAfter = 1500 * time.Millisecond // age at which a lease is renewed
	awaitPause = 2 * time.Millisecond    // between checks of an awaited condition
)
