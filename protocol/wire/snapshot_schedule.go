package wire

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/pushd/pushd/protocol"
)

// A SnapshotSchedule collects the pending events of a snapshot. It omits those that were published while the snapshot
// was saved, which it also has as stored events. The zero value is empty.
type SnapshotSchedule struct {
	events    []*protocol.ScheduledEvent        // nil where published
	unmatched map[string]map[eventContent][]int // indexes of events, by topic
}

// eventContent is what identifies a pending event after its publication, which does not keep the key.
type eventContent struct {
	identity, eventType string
	data                [sha256.Size]byte
}

func contentOf(e *protocol.Event) eventContent {
	data := e.Data
	var compact bytes.Buffer
	if strings.Contains(e.ContentType, "json") && json.Compact(&compact, data) == nil {
		data = compact.Bytes() // a backup can lose the whitespace of a stored event
	}
	return eventContent{identity: Identity(e), eventType: e.Type, data: sha256.Sum256(data)}
}

// Add notes the next part of the snapshot. It keeps a pending event without copying its data.
func (s *SnapshotSchedule) Add(p SnapshotPart) {
	switch {
	case p.Scheduled != nil:
		s.addPending(p.Scheduled)
	case p.Event != nil && s.unmatched[p.Event.Topic] != nil:
		s.dropPublished(p.Event)
	}
}

func (s *SnapshotSchedule) addPending(e *protocol.ScheduledEvent) {
	topic, content := e.Event.Topic, contentOf(&e.Event)
	if s.unmatched == nil {
		s.unmatched = map[string]map[eventContent][]int{}
	}
	if s.unmatched[topic] == nil {
		s.unmatched[topic] = map[eventContent][]int{}
	}
	s.unmatched[topic][content] = append(s.unmatched[topic][content], len(s.events))
	s.events = append(s.events, e)
}

// dropPublished drops the first pending event that equals a stored one, if it was due by then.
func (s *SnapshotSchedule) dropPublished(stored *protocol.Event) {
	content := contentOf(stored)
	equal := s.unmatched[stored.Topic][content]
	if len(equal) == 0 {
		return
	}
	first := slices.MinFunc(equal, func(a, b int) int { return publicationOrder(s.events[a], s.events[b]) })
	if s.events[first].Due.After(time.Unix(0, stored.Time)) {
		return
	}
	s.events[first] = nil
	s.unmatched[stored.Topic][content] = slices.DeleteFunc(equal, func(i int) bool { return i == first })
}

// Pending returns the events that have yet to be published, in the order of their publication.
func (s *SnapshotSchedule) Pending() []*protocol.ScheduledEvent {
	pending := slices.DeleteFunc(slices.Clone(s.events), func(e *protocol.ScheduledEvent) bool { return e == nil })
	slices.SortStableFunc(pending, publicationOrder)
	return pending
}

func publicationOrder(a, b *protocol.ScheduledEvent) int {
	return cmp.Or(a.Due.Compare(b.Due), cmp.Compare(a.Seq, b.Seq))
}
