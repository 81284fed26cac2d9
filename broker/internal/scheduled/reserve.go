package scheduled

import "github.com/cespare/xxhash/v2"

// shares has the bytes of each sender's items, by the hash of the sender. Events without a sender count as one's.
type shares map[uint64]int

func senderOf(item *Item) uint64 { return xxhash.Sum64String(item.Event().Sender) }

// count adds an item to the set's sizes, or subtracts it if sign is -1.
func (s *Set) count(item *Item, sign int) {
	sender := senderOf(item)
	s.bytes += sign * item.Size()
	if s.shares[sender] += sign * item.Size(); s.shares[sender] == 0 {
		delete(s.shares, sender)
	}
}

// Reserve decides which events of one log entry may exceed [MaxBytes]. Only the leader asks it, and logs the result as
// [Step.Limit].
type Reserve struct {
	set     *Set
	granted shares
}

// Reserve returns the set's reserve.
func (s *Set) Reserve() Reserve { return Reserve{s, shares{}} }

// Admits reports whether an item's sender would still hold little with it.
func (r Reserve) Admits(item *Item) bool {
	sender, growth := senderOf(item), item.Size()
	if old := r.set.Get(item.Name); old != nil && senderOf(old) == sender {
		growth = max(0, growth-old.Size())
	}
	if r.set.shares[sender]+r.granted[sender]+growth > ShareBytes {
		return false
	}
	r.granted[sender] += growth
	return true
}
