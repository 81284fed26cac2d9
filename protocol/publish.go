package protocol

import "time"

// A Publish is an event to be stored, with the conditions that its publisher sets.
type Publish struct {
	Event    Event   // Offset, Epoch and Time are ignored; ID may be empty
	IfMatch  *uint64 // store only if this is the topic's last offset; 0: only if the topic has no events
	Ack      Ack
	Producer *Producer // numbers the event among those of its publisher; nil: no number
	// NoHistory marks a publisher without the hist permission on the topic. If the event is a duplicate, the
	// response carries a cursor at the current end of the topic instead of the original's.
	NoHistory bool
	Schedule  *Schedule // nil: publish now
}

// A Producer is a publisher that numbers its events in a topic: 0, 1, 2, … in each
// of its epochs. The server stores each number once, and refuses one that is not the
// next. A process that takes over from another begins a new epoch; the server then
// refuses the old one.
type Producer struct {
	ID         string // 1–255 printable characters
	Epoch, Seq uint64
}

// Ack says when the server answers a publish.
type Ack uint8

// The kinds of acknowledgement.
const (
	AckQuorum Ack = iota // when a quorum of replicas has the event on disk
	AckNone              // at once; the event is not stored, and reaches only those who read just now
)

// Published says where an event was stored.
type Published struct {
	Topic     string    `json:"topic"`
	Offset    uint64    `json:"offset,omitempty"` // 0 if the event was not to be stored
	Epoch     uint64    `json:"epoch,omitempty"`
	ID        string    `json:"id"`
	Time      time.Time `json:"time"`
	Cursor    string    `json:"cursor,omitempty"` // a reader that starts here gets what comes after the event
	Duplicate bool      `json:"duplicate"`        // an event of this id was stored before; the other fields are its

	// A scheduled event has these instead of an offset, epoch, time and cursor.
	ScheduleKey string    `json:"schedule_key,omitempty"`
	Due         time.Time `json:"due,omitzero"`
	Replaced    bool      `json:"replaced,omitempty"` // the key had a pending event, which is never published
}
