package ceiling

import "math"

// maxSpareBytes is what a node needs for its newest events, its log entries and its requests. It keeps as much again for a
// second copy of a replica.
const maxSpareBytes = 56 << 20

// State is the memory that some replicas take, in bytes.
type State struct {
	Firm    int64 `json:"firm"`    // topics, pending events and whatever else stays until a user or a policy removes it
	Largest int64 `json:"largest"` // the firm state of the largest replica
	Elastic int64 `json:"elastic"` // what gives way or has a small bound, such as older event ids and the indexes of growing segments
	IDs     int64 `json:"ids"`     // the part of Elastic that a shorter deduplication window could free
	Loading int64 `json:"-"`       // what a snapshot that is being restored is about to take

	Promised int64 `json:"promised,omitempty"` // what Firm can still gain that is never refused: the last ids, and producers
}

// Add returns the state of s and other together.
func (s State) Add(other State) State {
	return State{
		Firm: s.Firm + other.Firm, Largest: max(s.Largest, other.Largest), Promised: s.Promised + other.Promised,
		Elastic: s.Elastic + other.Elastic, IDs: s.IDs + other.IDs, Loading: s.Loading + other.Loading,
	}
}

// Total returns the firm and the elastic bytes.
func (s State) Total() int64 { return s.Firm + s.Elastic }

func (s State) peak() int64 { return s.Total() + s.Loading }

// Limits say how much memory a node has. The zero value has no ceiling.
type Limits struct {
	Runtime int64 `json:"runtime,omitempty"` // Go's memory limit in bytes; 0: none
	Setting int64 `json:"setting,omitempty"` // the operator's ceiling in bytes; 0: it follows from Runtime
	Crowded bool  `json:"crowded,omitempty"` // the live heap stays near the limit, whatever holds it
}

// Account relates the state of a node's replicas to its memory.
type Account struct {
	State
	Limits
}

// Ceiling returns the firm state at which the node is full, or 0 if it never is. A snapshot transfer or a split takes a
// second copy of one replica, so fewer partitions have a lower ceiling.
func (a Account) Ceiling() int64 {
	if a.Setting > 0 || a.Runtime == 0 {
		return a.Setting
	}
	room := a.Runtime - a.spare() - max(a.Largest, a.spare())
	return max(1, room/3, room-a.overshoot())
}

// overshoot returns what a node keeps free because the runtime exceeds its limit under load, by up to the spare, and for
// what is promised beyond the margin of [RefuseIDs]. The memory above the default limit, about 3/16 of it, covers that on
// a larger node.
func (a Account) overshoot() int64 {
	return max(0, a.spare()+max(0, a.Promised-a.spare()/2)-a.Runtime/16*3)
}

// Limit returns the memory that the node is taken to have, or 0 if that is unknown. An operator who raises the ceiling
// vouches for memory beyond Go's limit.
func (a Account) Limit() int64 {
	if a.Setting > 0 {
		return max(a.Runtime, a.Setting+2*maxSpareBytes)
	}
	return a.Runtime
}

func (a Account) spare() int64 { return min(maxSpareBytes, a.Limit()/4) }

// Needed returns the Go memory limit under which a state is below the default ceiling.
func (s State) Needed() int64 { return s.Firm + maxSpareBytes*5/4 + max(s.Largest, maxSpareBytes) }

// ClientRoom returns what the state leaves for clients. It is negative if the state takes too much, and only meaningful
// with a ceiling.
func (a Account) ClientRoom() int64 { return a.Limit() - a.peak() - a.spare()*5/4 }

// ReaderMemory returns the memory of which the open events of webhooks and consumers may take their part. That is the
// limit, down to an eighth of it as the state grows, or [math.MaxInt64] without a ceiling.
func (a Account) ReaderMemory() int64 {
	if a.Ceiling() == 0 {
		return math.MaxInt64
	}
	room := a.Limit() - 2*a.spare() - a.peak() - a.Promised
	return min(a.Limit(), max(a.Limit()/8, 2*room))
}
