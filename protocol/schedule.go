package protocol

import "time"

// MaxScheduleAhead is how far in the future a scheduled event can be due.
const MaxScheduleAhead = 366 * 24 * time.Hour

// A Schedule defers a publish. It needs either Delay or At.
type Schedule struct {
	Delay *time.Duration // counted from when the event is stored, in cluster time
	At    *time.Time     // a past time is due at once

	// Key names the pending event in its topic, and replaces the one that has it. It has the syntax of an id.
	// "" means the event's id, or for a CloudEvent a hash of its source and id.
	Key string
}

// A ScheduledEvent is pending: it is stored, and will be published when it is due.
type ScheduledEvent struct {
	Event Event // has no offset, epoch or time yet
	Key   string
	Due   time.Time
	Seq   uint64 // rises as a topic's events are scheduled, and orders those with the same due time
}

// A ScheduledQuery selects a page of pending events.
type ScheduledQuery struct {
	Pattern string // a topic or pattern; "" means **
	After   string // the Next of the previous page
	Limit   int    // the most events in the page; 0 means the default
}

// A ScheduledPage has pending events, sorted by topic and key.
type ScheduledPage struct {
	Events []ScheduledEvent
	Next   string // "" on the last page; a page may be shorter than its limit without being the last
}
