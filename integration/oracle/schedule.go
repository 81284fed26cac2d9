package oracle

import (
	"cmp"
	"fmt"
	"sync"
	"time"
)

// clockError is how far an interval in cluster time may differ from the true one: a second at each end.
const clockError = 2 * time.Second

// ScheduleRequest schedules or cancels the event of a key. Its Call spans all attempts, which have the same ID.
type ScheduleRequest struct {
	Call
	Topic, Key string
	ID         string // unique among all requests
	Cancel     bool
	Delay      time.Duration // the event is due no sooner than this after Began

	Outcome    Outcome   // Stored or Unknown
	Due        time.Time // of a stored event, in cluster time
	WasPending bool      // the response said that an event was replaced or canceled
}

// earliest returns a true time before which the event is certainly not due.
func (r *ScheduleRequest) earliest() time.Time { return r.Began.Add(r.Delay - clockError) }

// Publication is a scheduled event that a subscriber received.
type Publication struct {
	Event
	Time     time.Time // the event's own, in cluster time
	Received time.Time
}

// Schedule checks topics that have only scheduled events.
//
//   - an accepted event is published exactly once, unless it was canceled or replaced;
//   - a canceled or replaced event is never published;
//   - no event is published before it is due, by the cluster's clock or by the clients';
//   - a topic's pending events are published in order of due time, then of scheduling.
//
// A key has one request at a time. One with an unknown outcome must be the key's last, since it can take effect at any
// time. Its event, and the one that it may have removed, are then published at most once.
type Schedule struct {
	mu        sync.Mutex        // guards what follows
	requests  []ScheduleRequest // those of a key are in the order of sending
	published map[string]Publication
	topics    map[string][]string // ids, in order of offset
}

// Requested records a request that got its response, or that the client has given up.
func (s *Schedule) Requested(r ScheduleRequest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests = append(s.requests, r)
}

// Published records a topic's next event.
func (s *Schedule) Published(p Publication) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.published == nil {
		s.published, s.topics = map[string]Publication{}, map[string][]string{}
	}
	if first, ok := s.published[p.ID]; ok {
		return fmt.Errorf("scheduled event %s was published again: at offsets %d and %d of %s", p.ID, first.Offset, p.Offset, p.Topic)
	}
	if want := uint64(len(s.topics[p.Topic]) + 1); p.Offset != want {
		return fmt.Errorf("scheduled event %s has offset %d of %s, want %d", p.ID, p.Offset, p.Topic, want)
	}
	s.published[p.ID], s.topics[p.Topic] = p, append(s.topics[p.Topic], p.ID)
	return nil
}

// Check returns the first violation, once nothing is pending and the subscriber has caught up.
func (s *Schedule) Check() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	events := map[string]*ScheduleRequest{}  // by id
	next := map[string]*ScheduleRequest{}    // by the id of the key's previous request
	last := map[[2]string]*ScheduleRequest{} // by topic and key
	for i := range s.requests {
		r := &s.requests[i]
		key := [2]string{r.Topic, r.Key}
		if previous := last[key]; previous != nil && !previous.Cancel {
			next[previous.ID] = r
		} else if r.WasPending {
			return fmt.Errorf("%s told request %s that the empty key %s of %s had a pending event", r.Node, r.ID, r.Key, r.Topic)
		}
		if last[key] = r; !r.Cancel {
			events[r.ID] = r
		}
	}
	for _, r := range s.requests {
		if r.Cancel {
			continue
		}
		if err := cmp.Or(s.checkFate(&r, next[r.ID]), s.checkTime(&r)); err != nil {
			return err
		}
	}
	for topic, ids := range s.topics {
		if err := checkDueOrder(topic, ids, events); err != nil {
			return err
		}
	}
	return nil
}

// checkFate compares what became of an event with the response to its key's next request, which may be nil.
func (s *Schedule) checkFate(r, next *ScheduleRequest) error {
	p, published := s.published[r.ID]
	removed := next != nil && next.WasPending
	unknown := r.Outcome == Unknown || next != nil && next.Outcome == Unknown
	switch {
	case published && removed:
		return fmt.Errorf("scheduled event %s is at offset %d of %s, although request %s on %s canceled or replaced it", r.ID, p.Offset, r.Topic, next.ID, next.Node)
	case !published && !removed && !unknown:
		return fmt.Errorf("%s accepted scheduled event %s of %s, due at %v, but it was never published", r.Node, r.ID, r.Topic, r.Due)
	}
	return nil
}

func (s *Schedule) checkTime(r *ScheduleRequest) error {
	switch p, published := s.published[r.ID]; {
	case published && p.Time.Before(r.Due):
		return fmt.Errorf("scheduled event %s of %s was published %v before it was due", r.ID, r.Topic, r.Due.Sub(p.Time))
	case published && p.Received.Before(r.earliest()):
		return fmt.Errorf("scheduled event %s of %s was received before it was due: after %v of %v", r.ID, r.Topic, p.Received.Sub(r.Began), r.Delay)
	}
	return nil
}

func checkDueOrder(topic string, ids []string, events map[string]*ScheduleRequest) error {
	var earlier []*ScheduleRequest
	for _, id := range ids {
		r := events[id]
		if r == nil || r.Topic != topic {
			return fmt.Errorf("%s has the event %s, which nobody scheduled there", topic, id)
		}
		if r.Outcome == Unknown {
			continue
		}
		for _, other := range earlier {
			if r.precedes(other) {
				return fmt.Errorf("scheduled event %s of %s, due at %v, overtook %s, due at %v", other.ID, topic, other.Due, id, r.Due)
			}
		}
		earlier = append(earlier, r)
	}
	return nil
}

// precedes reports whether an event sorts before another one, and was certainly stored before that could be published.
func (r *ScheduleRequest) precedes(other *ScheduleRequest) bool {
	if r.Ended.Before(other.Began) {
		return !r.Due.After(other.Due)
	}
	return r.Due.Before(other.Due) && r.Ended.Before(other.earliest())
}
