package protocol

// SplitRequest is the body of POST /v1/cluster/split.
type SplitRequest struct {
	Partitions int  `json:"partitions"`        // the current count times a power of two, at most 64
	DryRun     bool `json:"dry_run,omitempty"` // check the preconditions and return the plan, but change nothing
}

// SplitResult is the response to a [SplitRequest].
type SplitResult struct {
	Detail     string `json:"detail"`
	From       int    `json:"from"`       // the partition count when the request arrived
	Partitions int    `json:"partitions"` // the requested count
	Splitting  bool   `json:"splitting"`  // false in a dry run, and if the cluster already has that count
	DryRun     bool   `json:"dry_run,omitempty"`

	// The plan, unless the split had already started. Sizes assume that a partition's events divide evenly.
	Moves     int         `json:"moves,omitempty"` // replicas that move to another node
	MoveBytes int64       `json:"move_bytes,omitempty"`
	Nodes     []SplitNode `json:"nodes,omitempty"`
	Warning   string      `json:"warning,omitempty"` // the cost of many more partitions than the storage nodes have CPU cores
}

// SplitNode is a storage node's expected share after a split.
type SplitNode struct {
	Name        string `json:"name"`
	Leads       int    `json:"leads"`
	Replicas    int    `json:"replicas"`
	StoredBytes int64  `json:"stored_bytes"`
	NeededBytes int64  `json:"needed_bytes"` // the free disk space that the split requires, including the node's minimum
	FreeBytes   int64  `json:"free_bytes"`   // before the split; 0 if unknown
}
