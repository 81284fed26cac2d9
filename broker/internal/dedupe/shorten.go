package dedupe

import (
	"slices"
	"sort"
	"time"
)

// ShortestWindow is the deduplication window while memory is short.
const ShortestWindow = time.Minute

// Estimates of memory.
const (
	idBytes       = 40
	producerBytes = 200
	resultBytes   = 64 // of a producer's event, with the unused room of its slice
)

// MostFirmBytes is the greatest sum of the firm parts of [IDs.Memory] and [Producers.Memory].
const MostFirmBytes = minIDs*idBytes + maxProducers*(producerBytes+resultBytes)

// Memory estimates the bytes of the ids that are always kept, and of the others.
func (d *IDs) Memory() (firm, elastic int64) {
	n := int64(d.ring.len())
	return min(n, minIDs) * idBytes, max(0, n-minIDs) * idBytes
}

// countBefore returns how many ids are older than a time and need not be kept.
func (d *IDs) countBefore(since int64) int {
	r := &d.ring
	return sort.Search(max(0, r.len()-minIDs), func(i int) bool { return r.at(r.head+i).Time >= since })
}

// BytesBefore returns what [IDs.Forget] would free.
func (d *IDs) BytesBefore(since int64) int64 { return int64(d.countBefore(since)) * idBytes }

// Forget drops the ids from before a time, in nanoseconds since 1970, except for the last 100,000. It reports whether
// there were any.
func (d *IDs) Forget(since int64) bool {
	n := d.countBefore(since)
	if n == 0 {
		return false
	}
	for range n {
		d.ring.pop()
	}
	d.added += maxIDs + 1 // so that [Copy.Finish] fails: that copy has ids which a later one, on another replica, lacks
	d.compact()
	return true
}

// Memory estimates the bytes of the producers with their last results, and those of the earlier results.
func (ps *Producers) Memory() (firm, elastic int64) {
	n := int64(ps.recent.Len())
	return n * (producerBytes + resultBytes), max(0, int64(ps.results)-n) * resultBytes
}

// countBefore returns how many results are older than a time. The last one never counts.
func (p *producer) countBefore(since int64) int {
	return sort.Search(max(0, len(p.events)-1), func(i int) bool { return p.events[i].time >= since })
}

// BytesBefore returns what [Producers.Forget] would free.
func (ps *Producers) BytesBefore(since int64) (bytes int64) {
	for at := ps.recent.Front(); at != nil; at = at.Next() {
		bytes += int64(at.Value.(*producer).countBefore(since)) * resultBytes
	}
	return bytes
}

// Forget drops the results from before a time, except for each producer's last. A repetition of such an event is still
// a duplicate, but its response has no offset.
func (ps *Producers) Forget(since int64) {
	for at := ps.recent.Front(); at != nil; at = at.Next() {
		p := at.Value.(*producer)
		if n := p.countBefore(since); n > 0 {
			p.events = slices.Clone(p.events[n:])
			ps.results -= n
		}
	}
}
