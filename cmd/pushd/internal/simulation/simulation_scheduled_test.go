package simulation

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/cmd/pushd/recovery"
	"github.com/pushd/pushd/integration/witness"
	"github.com/pushd/pushd/protocol"
)

// scheduleFaults are those that the random histories have seldom or never.
var scheduleFaults = map[string]func(*sim){
	// A cancel is then often in the log, but not applied yet, when the leader finds that its event is due.
	"a slow network": func(s *sim) {
		for i := range simFounders {
			s.net.Degrade(host(i), 0, 40*time.Millisecond)
		}
		time.Sleep(20 * time.Second)
		s.Heal()
	},
	"a split and the replacement of every node": func(s *sim) {
		splitTo(s, 4) // a new replica of a child always needs a snapshot
		for i := range simFounders {
			s.snapshotGroups()
			s.Crash(i)
			s.Wipe(i)
			s.Start(i)
			s.within(2*time.Minute, "the node replaced", s.whole)
		}
	},
	"a long stop of all nodes": func(s *sim) {
		s.snapshotGroups()
		time.Sleep(2 * time.Second) // some changes are only in the log
		s.crashAll()
		time.Sleep(5 * time.Minute)
		s.found()
	},
	"a leader with a wrong clock": func(s *sim) {
		for _, ahead := range []time.Duration{48 * time.Hour, -5 * time.Hour, 0} {
			s.SetClock(s.leader(), ahead)
			time.Sleep(3 * time.Second)
		}
	},
	"full disks on all nodes": func(s *sim) {
		s.whileFull(func() { time.Sleep(5 * time.Second) })
	},
}

func TestScheduledEventsSurviveFaults(t *testing.T) {
	if testing.Short() {
		t.Skip("the random histories schedule events too")
	}
	for name, fault := range scheduleFaults {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inSim(t, func(t *testing.T, s *sim) {
				s.requireKeys()
				s.found()
				o := s.witnessOptions(uint64(number("PUSHD_SEED", 1)), &witness.Counts{})
				o.Pause = 200 * time.Millisecond
				clients := witness.StartSchedulers(o)
				defer clients.Stop()
				time.Sleep(3 * time.Second)
				fault(s)
				time.Sleep(2 * time.Second)
				clients.Finish()
				t.Log(o.Counts)
			})
		})
	}
}

// whileFull calls a function once every node has noticed that its disk is full, and then frees the disks.
func (s *sim) whileFull(f func()) {
	for _, i := range s.up() {
		s.Fill(i)
	}
	time.Sleep(2 * time.Second)
	f()
	for _, i := range s.up() {
		s.Clear(i)
	}
}

// schedule stores an event of simTopic through the first node. Its name is its data and its key.
func (c clockClient) schedule(name, delay string) error {
	_, err := c.send(0, witness.AdminKey, http.MethodPost, "/v1/topics/"+simTopic+"/events?schedule_key="+name+"&delay="+delay, `"`+name+`"`)
	return err
}

func (c clockClient) cancel(name string) error {
	_, err := c.send(0, witness.AdminKey, http.MethodDelete, "/v1/topics/"+simTopic+"/scheduled?schedule_key="+name, "")
	return err
}

func (c clockClient) wantPublished(names ...string) {
	c.t.Helper()
	page, err := c.poll(0, witness.AdminKey, simTopic, "earliest")
	if err != nil || !slices.EqualFunc(page.Events, names, func(e clockEvent, name string) bool { return e.Data == name }) {
		c.t.Errorf("got %v and %v, want the events %q", page.Events, err, names)
	}
}

func TestFullDisksRefuseSchedulingAndDelayDueEvents(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		c := s.clockClient()
		s.found()
		s.wrong(c.schedule("second", "6s"))
		s.wrong(c.schedule("first", "5s"))
		s.whileFull(func() {
			for request, err := range map[string]error{"schedule": c.schedule("refused", "1s"), "replace": c.schedule("first", "1h"), "cancel": c.cancel("second")} {
				if err == nil || !strings.Contains(err.Error(), string(protocol.DiskFull)) {
					t.Errorf("%s: got %v, want disk_full", request, err)
				}
			}
			time.Sleep(10 * time.Second)
			c.wantPublished()
		})
		time.Sleep(5 * time.Second)
		c.wantPublished("first", "second")
	})
}

// The survivor has the whole log, so nothing is published again or despite a cancel.
func TestScheduledEventsSurviveAForcedRecovery(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		c := s.clockClient()
		s.found()
		for name, delay := range map[string]string{"published": "2s", "overdue": "30s", "canceled": "30s", "distant": "1h"} {
			s.wrong(c.schedule(name, delay))
		}
		s.snapshotAll()
		s.wrong(c.schedule("logged", "100s"))
		s.wrong(c.cancel("canceled"))
		time.Sleep(3 * time.Second)
		s.crashAll()
		time.Sleep(time.Minute)

		if _, err := recovery.Recover(recovery.Options{DataDir: s.dataOf(0), Yes: true}); err != nil {
			t.Fatal(err)
		}
		s.Start(0)
		s.within(20*time.Second, "the survivor ready", func() bool { return s.node(0).CheckReady() == nil })
		time.Sleep(2 * time.Second)
		c.wantPublished("published", "overdue")
		s.wrong(c.cancel("distant"))
		s.wrong(c.schedule("new", "1s"))
		time.Sleep(40 * time.Second)
		c.wantPublished("published", "overdue", "new", "logged")
	})
}
