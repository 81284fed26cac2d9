package topics

import "math"

// Removal is the stamp of a removed event; 0: nothing was removed. If a later event pushed the event out, it is minus
// the position of that one. Otherwise it is the moment at which the removal became due, or in an old state a
// replica's clock. Both count nanoseconds since 1970.
type Removal int64

// Unordered is the stamp of a removal that cannot be compared with a subscriber's start, and so counts as after it.
const Unordered Removal = math.MaxInt64

func RemovalBy(position uint64) Removal { return -Removal(position) }

// Before reports whether the removal was before a reader began. began is the position where the log ended then. since
// comes from [SinceAfter], or from a clock. On a tie the answer is no: it is better to report a gap too many.
func (r Removal) Before(began, since uint64) bool {
	if r <= 0 {
		return uint64(-r) <= began
	}
	return r != Unordered && Earlier(uint64(r), since)
}

// era is about 18 years. A start keeps its moment modulo era, which tells it from a clock's time.
const era = 1 << 59

// SinceAfter returns the start of a subscriber that follows every removal up to a moment.
func SinceAfter(moment int64) (since uint64) { return uint64(moment+1) % era }

// IsMoment reports whether a start comes from [SinceAfter].
func IsMoment(since uint64) bool { return since != 0 && since < era }

// Earlier reports whether a time or moment precedes a start. Moments must be less than half an era apart.
func Earlier(at, since uint64) bool {
	if IsMoment(since) {
		return (since-at-1)%era < era/2
	}
	return at < since
}
