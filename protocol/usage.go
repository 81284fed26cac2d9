package protocol

// Usage adds up the topics that agree up to the first dot after a prefix.
type Usage struct {
	Name   string `json:"name"`   // a pattern such as t.acme.**, or a topic if no dot follows the prefix
	Topics uint64 `json:"topics"` // including those whose events have all expired, but not deleted ones
	Events uint64 `json:"events"` // that they retain
	Bytes  uint64 `json:"bytes"`  // of those events, in one replica
	// Published is the sum of their last offsets. It falls when a topic is purged or, without [UsageQuery].DeletedSince,
	// deleted. So it is no counter for billing.
	Published uint64 `json:"published"`
}

// UsageQuery selects a page of rows.
type UsageQuery struct {
	Prefix string // of the topics
	After  string // the Next of the previous page
	Limit  int    // 0 means 100 rows
	// DeletedSince makes Published include the topics that were deleted since a mark, so that two readings with one mark
	// differ by the events in between. It is [UsageNow], or the Mark of an earlier page.
	DeletedSince string
}

// UsageNow asks for a new mark; see [UsageQuery].DeletedSince.
const UsageNow = "now"

// UsageList is a page of rows, in the order of their names. It can have fewer than were asked for, although more follow.
type UsageList struct {
	Usage []Usage `json:"usage"`
	Next  string  `json:"next,omitempty"` // the value of after for the next page; "" on the last one
	Mark  string  `json:"mark,omitempty"` // with [UsageQuery].DeletedSince: its value for later pages and readings
}
