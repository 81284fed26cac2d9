package replica

import (
	"slices"
	"sort"
)

// PageEnd returns the position up to which a result has at most limit records, and limit gaps unless they overlap.
func (r Result) PageEnd(limit int) uint64 {
	end, lost := r.UpTo, uint64(0)
	if len(r.Records) > limit {
		end = r.Records[limit].Position - 1
	}
	for i, g := range r.Gaps {
		if i >= limit && g.At > lost {
			return min(end, g.At-1)
		}
		lost = max(lost, g.Until)
	}
	return end
}

// Split cuts a result after a position.
func (r Result) Split(end uint64) (first, rest Result) {
	records := sort.Search(len(r.Records), func(i int) bool { return r.Records[i].Position > end })
	first, rest = r, r
	first.Records, rest.Records = r.Records[:records], r.Records[records:]
	first.UpTo, first.End = end, false
	cut := slices.IndexFunc(r.Gaps, func(g Gap) bool { return g.At > first.UpTo })
	if cut < 0 {
		cut = len(r.Gaps)
	}
	first.Gaps, rest.Gaps = r.Gaps[:cut], r.Gaps[cut:]
	return first, rest
}
