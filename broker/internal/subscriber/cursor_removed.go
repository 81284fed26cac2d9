package subscriber

import (
	"slices"
	"strings"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// maxWildcardDepth is the number of segments up to which a topic is compared with removed patterns that contain "*".
// Only their fingerprints are known, and each segment doubles the candidates.
const maxWildcardDepth = 6

// removedMarks are the positions of removed selectors that some of a subscription's patterns have yet to reach.
type removedMarks []wire.RemovedMark

// removedMarksOf returns those that a text has, and those of its selectors that the subscription lacks. marks is the
// result of findMarks.
func (r *readState) removedMarksOf(text *wire.Cursor, marks []int) (list removedMarks) {
	renumber := func(has func(mark int) bool) (patterns wire.MarkSet) {
		for _, i := range r.patterns {
			if marks[i] >= 0 && has(marks[i]) {
				patterns.Add(r.encoder.markOf[i])
			}
		}
		return patterns
	}
	list = deferralsOf(text)
	for _, m := range text.Removed {
		if m.Patterns = renumber(m.Patterns.Has); m.Patterns != (wire.MarkSet{}) {
			list = append(list, m)
		}
	}
	first := 0 // of the partition's positions
	for n, place := range text.Partitions {
		if place.Partition != text.Partitions[first].Partition {
			first = n
		}
		behind := renumber(func(mark int) bool {
			return slices.ContainsFunc(text.Partitions[first:n], func(c wire.PartitionCursor) bool { return c.IsFor(mark) })
		})
		for m := 0; m < len(text.Marks) && behind != (wire.MarkSet{}); m++ {
			if place.IsFor(m) && !slices.Contains(marks, m) {
				list = append(list, wire.RemovedMark{Fingerprint: text.Marks[m].Fingerprint, Partition: place.Partition, Position: place.Position, Patterns: behind})
			}
		}
	}
	return list
}

// ahead drops the marks that all cursors have reached. A doubt stays until it is reported.
func (list removedMarks) ahead(cursors []*partitionCursor) removedMarks {
	return slices.DeleteFunc(list, func(m wire.RemovedMark) bool { return !isDoubt(m) && isReached(m, cursors) })
}

func isReached(m wire.RemovedMark, cursors []*partitionCursor) bool {
	return !slices.ContainsFunc(cursors, func(c *partitionCursor) bool { return c.partition == m.Partition && c.position < m.Position })
}

// passed reports whether a removed selector had passed an event in a cursor's partition.
func (list removedMarks) passed(c *partitionCursor, topic string, position uint64) bool {
	r := c.reader
	var candidates []uint64
	for _, m := range list {
		if m.Partition != c.partition || m.Position < position || isDeferral(m) {
			continue
		}
		if candidates == nil {
			candidates = fingerprintsMatching(r.salt, topic)
		}
		if slices.Contains(candidates, m.Fingerprint) &&
			slices.ContainsFunc(r.patterns, func(i int) bool { return m.Patterns.Has(r.encoder.markOf[i]) && r.selectors[i].Match(topic) }) {
			return true
		}
	}
	return false
}

// fingerprintsMatching returns the fingerprints of the selectors that match a topic.
func fingerprintsMatching(salt wire.Salt, topic string) (list []uint64) {
	prefixes, segments := []string{""}, strings.Split(topic, ".")
	for depth, segment := range segments {
		for i := range len(prefixes) {
			prefix := prefixes[i]
			if prefixes[i] = prefix + segment + "."; depth == 0 && protocol.IsSystemTopic(topic) {
				continue // no wildcard matches this segment
			}
			if list = append(list, salt.Fingerprint(prefix+"**")); len(segments) <= maxWildcardDepth {
				prefixes = append(prefixes, prefix+"*.")
			}
		}
	}
	for _, prefix := range prefixes {
		list = append(list, salt.Fingerprint(strings.TrimSuffix(prefix, ".")))
	}
	return list
}
