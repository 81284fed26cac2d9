package protocol

// Usage adds up the topics that agree up to the first dot after a prefix.
type Usage struct {
	Name   string `json:"name"`   // a pattern such as t.acme.**, or a topic if no dot follows the prefix
	Topics uint64 `json:"topics"` // including those whose events have all expired, but not deleted ones
	Events uint64 `json:"events"` // that they retain
	Bytes  uint64 `json:"bytes"`  // of those events, in one replica
	// Published is the sum of their last offsets. It falls when a topic is deleted or purged, so it is no counter for billing.
	Published uint64 `json:"published"`
}

// UsageList is a page of rows, in the order of their names. It can have fewer than were asked for, although more follow.
type UsageList struct {
	Usage []Usage `json:"usage"`
	Next  string  `json:"next,omitempty"` // the value of after for the next page; "" on the last one
}
