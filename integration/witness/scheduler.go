package witness

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/pushd/pushd/integration/oracle"
)

const (
	distantDelay = 30 * time.Minute       // longer than most histories, and shorter than a wrong clock is ahead
	raceWindow   = 250 * time.Millisecond // after its due time, in which a leader usually publishes an event
	giveUpAfter  = time.Minute            // well inside the deduplication window
)

// scheduler is a client that schedules, replaces and cancels events, one request at a time.
type scheduler struct {
	witness *Witness
	oracle  *oracle.Schedule
	chance  *rand.Rand
	name    string

	requests    int                // numbers their ids
	interrupted *scheduleRequest   // had no response when the clients were stopped
	open        []*scheduleRequest // the last requests of keys that may still have an event
}

type scheduleRequest struct {
	oracle.ScheduleRequest
	method, path string
}

// notDue reports whether a request has left an event that is not due yet.
func (r *scheduleRequest) notDue() bool { return !r.Cancel && time.Since(r.Began) < r.Delay }

// run uses a new key in each round.
func (s *scheduler) run() {
	for round := 0; s.witness.running.Err() == nil; round++ {
		topic, key := fmt.Sprint(scheduledPrefix, s.chance.IntN(scheduledTopics)), fmt.Sprint(s.name, "-key", round)
		switch {
		case round%100 < 3:
			s.insist(s.newSchedule(topic, key, distantDelay))
			continue
		case s.chance.IntN(2) == 0:
			s.insist(s.newSchedule(topic, key, s.upTo(30*s.witness.options.Pause)))
		default:
			s.race(topic, key)
		}
		s.witness.pause(s.chance, 1)
	}
}

func (s *scheduler) upTo(d time.Duration) time.Duration {
	return time.Duration(s.chance.Int64N(int64(d))).Truncate(time.Millisecond)
}

// race schedules an event, and then replaces or cancels the key's event whenever that is about to be published.
func (s *scheduler) race(topic, key string) {
	w := s.witness
	first := s.newSchedule(topic, key, s.upTo(w.options.Pause))
	for r, left := first, 1+s.chance.IntN(3); s.insist(r) && left > 0; left-- {
		if !w.sleep(r.Delay - time.Since(r.Began) + s.upTo(raceWindow) - raceWindow/8) {
			return
		}
		r = s.newChange(r, s.upTo(w.options.Pause))
	}
	if s.chance.IntN(4) == 0 && time.Since(first.Began) < giveUpAfter {
		s.send(first) // a late duplicate must change nothing
	}
}

// newChange returns a cancel or a replacement for the key of a request.
func (s *scheduler) newChange(of *scheduleRequest, delay time.Duration) *scheduleRequest {
	if s.chance.IntN(2) == 0 {
		return s.newCancel(of.Topic, of.Key)
	}
	return s.newSchedule(of.Topic, of.Key, delay)
}

func (s *scheduler) newSchedule(topic, key string, delay time.Duration) *scheduleRequest {
	r := s.newRequest(http.MethodPost, topic, "events", key)
	if s.chance.IntN(2) == 0 {
		r.Delay, r.path = delay, fmt.Sprintf("%s&delay=%dms", r.path, delay.Milliseconds())
		return r
	}
	// Rounding gives some events the same due time, and some a past one.
	at := r.Began.Add(delay).Round(s.witness.options.Pause)
	r.Delay, r.path = at.Sub(r.Began), r.path+"&publish_at="+at.Add(s.witness.options.Ahead).UTC().Format(time.RFC3339Nano)
	return r
}

func (s *scheduler) newCancel(topic, key string) *scheduleRequest {
	r := s.newRequest(http.MethodDelete, topic, "scheduled", key)
	r.Cancel = true
	return r
}

func (s *scheduler) newRequest(method, topic, resource, key string) *scheduleRequest {
	s.requests++
	r := &scheduleRequest{method: method, path: "/v1/topics/" + topic + "/" + resource + "?schedule_key=" + key}
	r.Topic, r.Key, r.ID = topic, key, fmt.Sprint(s.name, "-", s.requests)
	r.Began, r.Outcome = time.Now(), oracle.Unknown
	return r
}

func (s *scheduler) send(r *scheduleRequest) response {
	body := "1"
	if r.Cancel {
		body = ""
	}
	return s.witness.sendWithID(s.witness.anyNode(s.chance), AdminKey, r.method, r.path, body, r.ID)
}

// insist repeats a request until its outcome is known, and tells the oracle. It returns false if it gave up, or if the
// clients are to stop.
func (s *scheduler) insist(r *scheduleRequest) bool {
	for time.Since(r.Began) < giveUpAfter && !s.attempt(r) {
		if !s.witness.pause(s.chance, 1) {
			s.interrupted = r
			return false
		}
	}
	s.oracle.Requested(r.ScheduleRequest)
	s.open = append(slices.DeleteFunc(s.open, func(old *scheduleRequest) bool {
		return old.Key == r.Key || old.Outcome == oracle.Stored && !old.notDue()
	}), r)
	if r.WasPending {
		s.witness.options.Counts.unscheduled.Add(1)
	}
	return r.Outcome == oracle.Stored
}

// attempt sends a request once, and returns whether that revealed its outcome.
func (s *scheduler) attempt(r *scheduleRequest) bool {
	switch resp := s.send(r); {
	case r.Cancel && (resp.ok() || bytes.Contains(resp.body, []byte("no_such_schedule"))):
		r.Node, r.WasPending = resp.node, resp.ok()
	case resp.ok():
		var result struct {
			Due      time.Time
			Replaced bool
		}
		if err := json.Unmarshal(resp.body, &result); err != nil || result.Due.IsZero() {
			s.witness.report(fmt.Errorf("%s returned no due time for %s: %s", resp.node, r.path, resp.body))
		}
		r.Node, r.Due, r.WasPending = resp.node, result.Due, result.Replaced
	default:
		return false
	}
	r.Ended, r.Outcome = time.Now(), oracle.Stored
	return true
}

// finish cancels the events that are not due yet, or replaces them with ones that are. The responses tell the oracle
// whether they were still pending.
func (s *scheduler) finish() {
	if s.interrupted != nil {
		s.insist(s.interrupted)
	}
	for _, r := range slices.Clone(s.open) {
		if r.Outcome == oracle.Unknown { // the oracle expects nothing more of this key
			cancel := s.newCancel(r.Topic, r.Key)
			s.witness.insist(s.chance, cancel.method, cancel.path, "")
		} else if r.notDue() {
			s.insist(s.newChange(r, 0))
		}
	}
}
