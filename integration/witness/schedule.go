package witness

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/pushd/pushd/integration/oracle"
	"github.com/pushd/pushd/protocol/wire"
)

const (
	scheduledPrefix = "witness.scheduled."
	scheduledTopics = 4
	schedulers      = 2
)

// schedule is the schedulers, and the subscriber of their topics.
type schedule struct {
	witness    *Witness
	oracle     oracle.Schedule
	schedulers []*scheduler
	chance     *rand.Rand
	cursor     string
	failed     bool // the subscriber has reported a violation
}

// StartSchedulers is like [Start], but starts only the clients of scheduled events.
func StartSchedulers(o Options) *Witness {
	w := newWitness(o)
	w.startSchedule()
	return w
}

func (w *Witness) startSchedule() {
	s := &schedule{witness: w, chance: w.chance(60), cursor: "earliest"}
	w.schedule = s
	for i := range schedulers {
		client := &scheduler{witness: w, oracle: &s.oracle, chance: w.chance(61 + i), name: fmt.Sprint("s", i)}
		s.schedulers = append(s.schedulers, client)
		w.clients.Go(client.run)
	}
	w.clients.Go(func() {
		for !s.failed && w.pause(s.chance, 3) {
			s.read()
		}
	})
}

// read passes the next page to the oracle.
func (s *schedule) read() (upToDate bool) {
	w := s.witness
	r := w.send(w.anyNode(s.chance), AdminKey, http.MethodGet, "/v1/events?limit=1000&topic="+scheduledPrefix+"*&after="+s.cursor, "")
	if !r.ok() {
		return false
	}
	for line := range bytes.Lines(r.body) {
		if !w.report(s.receive(line)) {
			s.failed = true
			return false
		}
	}
	s.cursor = r.header.Get("Pushd-Cursor")
	return r.header.Get("Pushd-Up-To-Date") == "true"
}

func (s *schedule) receive(line []byte) error {
	var e wire.Envelope
	if err := json.Unmarshal(line, &e); err != nil || e.ID == "" {
		return fmt.Errorf("the subscriber of scheduled events got %s, want an event", line)
	}
	s.witness.options.Counts.scheduled.Add(1)
	return s.oracle.Published(oracle.Publication{Event: oracle.Event{Topic: e.Topic, ID: e.ID, Offset: e.Offset}, Time: e.Time, Received: time.Now()})
}

// finish makes every pending event due, and waits until the oracle is satisfied or time is up.
func (s *schedule) finish() {
	for _, client := range s.schedulers {
		client.finish()
	}
	verdict := fmt.Errorf("the clients of scheduled events did not finish within %v", s.witness.options.Patience)
	for verdict != nil && !s.failed && s.witness.sleep(raceWindow) {
		if err := s.check(); s.witness.running.Err() == nil { // an interrupted request must not hide the verdict
			verdict = err
		}
	}
	if !s.failed {
		s.witness.report(verdict)
	}
}

func (s *schedule) check() error {
	r := s.witness.send(s.witness.anyNode(s.chance), AdminKey, http.MethodGet, "/v1/scheduled?topic="+scheduledPrefix+"*", "")
	var list struct{ Scheduled []json.RawMessage }
	if !r.ok() || json.Unmarshal(r.body, &list) != nil || len(list.Scheduled) > 0 {
		return fmt.Errorf("every scheduled event is due, but %s lists %d %s", r.node, r.status, r.body)
	}
	if !s.read() {
		return fmt.Errorf("the subscriber of scheduled events does not catch up from the cursor %s", s.cursor)
	}
	return s.oracle.Check()
}
