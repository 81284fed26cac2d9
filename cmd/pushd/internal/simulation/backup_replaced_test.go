package simulation

import (
	"fmt"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

const meters = 4

// meterHistory has the topics meters.0 to meters.3, whose values change during a backup.
type meterHistory struct{ jobHistory }

func (h *meterHistory) update() {
	h.publishOthers(backupEdge)
	for i := range meters {
		h.fillTopic(fmt.Sprint("meters.", i), 1)
	}
}

func (h *meterHistory) limit(p protocol.Policy) {
	p.Pattern = "meters.*"
	h.putPolicy(p)
}

func (h *meterHistory) replaceByCount() {
	h.limit(protocol.Policy{MaxEvents: 1})
	h.update()
}

func (h *meterHistory) replaceBySize() {
	h.limit(protocol.Policy{MaxBytes: 1})
	h.update()
}

func (h *meterHistory) replaceByAge() {
	h.limit(protocol.Policy{MaxAge: "40s"})
	time.Sleep(35 * time.Second)
	h.update()
}

func (h *meterHistory) tightenPolicy() {
	h.update()
	h.limit(protocol.Policy{MaxEvents: 1})
}

func (h *meterHistory) expireAll() { h.limit(protocol.Policy{MaxAge: "1s"}) }

func (h *meterHistory) deleteAll() {
	for i := range meters {
		h.must(nil, h.api.Admin().DeleteTopic(h.Context(), fmt.Sprint("meters.", i)))
	}
}

func TestABackupHasLatestValuesThatChangeMeanwhile(t *testing.T) {
	if testing.Short() {
		t.Skip("the histories cost seconds of CPU")
	}
	type h = meterHistory
	for name, test := range map[string]struct {
		partitions int
		change     func(*h)
		retained   uint64 // after the change
		saved      bool
	}{
		"max_events":         {1, (*h).replaceByCount, meters, true},
		"max_bytes":          {1, (*h).replaceBySize, meters, true},
		"max_age":            {1, (*h).replaceByAge, meters, true},
		"a stricter policy":  {1, (*h).tightenPolicy, meters, true},
		"several partitions": {2, (*h).replaceByCount, meters, true},
		"a split":            {1, func(h *h) { h.replaceByCount(); h.split(); h.update() }, meters, true},
		"expired":            {1, (*h).expireAll, 0, false},
		"deleted":            {1, (*h).deleteAll, 0, false},
		"recreated":          {1, func(h *h) { h.deleteAll(); h.update() }, meters, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inSim(t, func(t *testing.T, s *sim) {
				h := newMeterHistory(s, test.partitions)
				file := h.save(backupEdge, func() {
					test.change(h)
					s.within(time.Minute, "the old values removed", func() bool { return h.retained("meters.") == test.retained })
				})
				s.Crash(backupEdge)
				s.vacate(backupEdge)
				h.api = s.restoreIntoNewCluster(file)
				for i := range meters {
					if got := h.retained(fmt.Sprint("meters.", i)); (got > 0) != test.saved {
						t.Errorf("got %d restored values of meter %d, want any: %v", got, i, test.saved)
					}
				}
			})
		})
	}
}

func newMeterHistory(s *sim, partitions int) *meterHistory {
	s.edges = true
	s.found()
	s.addFourthNode(s.T)
	if partitions > 1 {
		splitTo(s, partitions)
	}
	h := &meterHistory{jobHistory{stalledBackup: stalledBackup{sim: s, stage: duringRead}, api: s.apiAt(host(backupEdge) + ":7340")}}
	h.publishOthers(backupEdge)
	h.update()
	return h
}
