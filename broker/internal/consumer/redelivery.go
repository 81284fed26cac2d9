package consumer

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/pushd/pushd/protocol/wire"
)

// maxSpans limits each list of a [Redelivery]. Beyond it the oldest spans are merged, which can only repeat deliveries.
const maxSpans = 64

// Span is the positions after one, up to another.
type Span struct{ After, UpTo uint64 }

// Redelivery is the progress of a consumer that reads dead letters. Its lists are sorted, and its methods do not modify
// them in place. Positions up to End that are in neither list have been read.
type Redelivery struct {
	End     uint64 // of the latest redelivery
	Pending []Span // requested, and not read yet
	Skipped []Span // before the start of every redelivery so far
}

// Remaining returns the progress after a request for everything up to end that no redelivery has covered.
func (r Redelivery) Remaining(end uint64) Redelivery {
	return Redelivery{End: end, Pending: union(r.Pending, r.Skipped, []Span{{r.End, end}})}
}

// From returns the progress after a request for everything between two positions.
func (r Redelivery) From(after, end uint64) Redelivery {
	skipped := append(slices.Clone(r.Skipped), Span{r.End, end})
	for i := range skipped {
		skipped[i].UpTo = min(skipped[i].UpTo, after)
	}
	return Redelivery{End: end, Pending: union(r.Pending, []Span{{after, end}}), Skipped: union(skipped)}
}

// Read returns the progress after the first pending span was read up to a position.
func (r Redelivery) Read(upTo uint64) Redelivery {
	r.Pending = union([]Span{{upTo, r.Pending[0].UpTo}}, r.Pending[1:])
	return r
}

// Floor returns the position after which reading continues.
func (r Redelivery) Floor() uint64 {
	if len(r.Pending) > 0 {
		return r.Pending[0].After
	}
	return r.End
}

func union(lists ...[]Span) (merged []Span) {
	all := slices.Concat(lists...)
	slices.SortFunc(all, func(a, b Span) int { return cmp.Compare(a.After, b.After) })
	for _, s := range all {
		if last := len(merged) - 1; last >= 0 && s.After <= merged[last].UpTo {
			merged[last].UpTo = max(merged[last].UpTo, s.UpTo)
		} else if s.After < s.UpTo {
			merged = append(merged, s)
		}
	}
	if extra := len(merged) - maxSpans; extra > 0 {
		merged[extra].After = merged[0].After
		return merged[extra:]
	}
	return merged
}

// appendRedelivery writes nothing for the zero value, so that other consumers keep the form that every release reads.
func appendRedelivery(dst []byte, r *Redelivery) []byte {
	if r.End == 0 {
		return dst
	}
	dst = binary.AppendUvarint(append(dst, sectionRedelivery), r.End)
	for _, list := range [][]Span{r.Pending, r.Skipped} {
		dst = binary.AppendUvarint(dst, uint64(len(list)))
		for _, s := range list {
			dst = wire.AppendUvarints(dst, s.After, s.UpTo)
		}
	}
	return dst
}

func readRedelivery(r *wire.BinaryReader) Redelivery {
	spans := func() (list []Span) {
		for range r.Count(maxSpans, 2) {
			list = append(list, Span{r.Uvarint(), r.Uvarint()})
		}
		return list
	}
	return Redelivery{r.Uvarint(), spans(), spans()}
}
