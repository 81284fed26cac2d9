package scheduled

// MaxBytes is the size at which a partition's set is full. Each [Step] carries it, so a release can change it.
const MaxBytes = 64 << 20

const (
	// ReserveBytes is the room beyond MaxBytes, for senders that hold at most ShareBytes.
	ReserveBytes = 8 << 20
	ShareBytes   = 1 << 20
	// CrowdedBytes is the size from which the status warns.
	CrowdedBytes = MaxBytes / 4 * 3
)

const (
	// itemOverhead is what an item counts beyond its key and event. Replicas must agree on it, so it never changes.
	itemOverhead = 176

	maxRecordBytes = 8 << 20   // exceeds the encoding of any key and event
	treeDegree     = 32        // of the indexes
	writeBuffer    = 256 << 10 // of a snapshot

	// rebuildFactor is about how many items can be added to new indexes, in order, in the time that it takes to remove one.
	rebuildFactor = 4
)
