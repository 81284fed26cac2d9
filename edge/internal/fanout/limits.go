package fanout

const (
	maxQueued      = 256 << 10 // bytes of a shared reader's events that wait for one socket; the rest is read again
	maxSharedBytes = 256 << 10 // events that a shared reader holds until all subscriptions have sent them
	pullEvents     = 256       // events in one read of the log
	costUnit       = 16        // bytes; the cost of the largest read then fits into 16 bits
	fillBytes      = 128 << 10 // an own reader writes when it has encoded this much

	smallShared   = 64      // shared readers with at most this many subscriptions have priority
	visitsPerTurn = 64      // subscriptions that shared readers visit in one turn of the loop
	readsPerTurn  = 16      // own readers that read in one turn
	smallRead     = 4 << 10 // bytes that a subscription keeps for its turn, even if memory is short
	pullsPerTurn  = 4       // reads of one own reader in one turn
)
