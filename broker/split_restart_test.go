package broker

import (
	"bytes"
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker/internal/replica"
)

// An open event that stayed would later be reported as lost.
func TestARestartAfterASplitDropsTheOpenEventsOfMovedTopicsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, topic := newFixture(t, 1), movingTopic("a")
		p := f.ensureReplica(0)
		f.publish(topic, "open")
		_, err := f.Consumer(t.Context(), ConsumerQuery{ID: "c", Topics: []string{topic}, Begin: true, Epoch: 1, After: "-1"})
		f.check(err)
		snapshot := func() *bytes.Buffer {
			var state bytes.Buffer
			s, err := p.Snapshot()
			f.check(errors.Join(err, s.Persist(&state)))
			s.Committed()
			return &state
		}
		before, shared := snapshot(), p.Probe().Contents().Segments[0]
		f.splitTo(2)
		f.check(p.Probe().CutSegment())
		p.Probe().Recount()
		p.Probe().Trim(time.Now(), time.Now())
		if p.Probe().Contents().Segments[0] == shared {
			t.Fatal("the parent has kept a segment of moved events")
		}

		dir := t.TempDir()
		f.check(os.CopyFS(dir, os.DirFS(p.SegmentPath(""))))
		restarted := replica.New(replica.Options{ID: 0, Dir: dir, Catalog: f.catalog.Load})
		defer restarted.Close()
		f.check(restarted.Restore(before, ""))
		for i, entry := range f.logs[0].entries {
			restarted.Apply(uint64(i+1), entry)
		}
		if c, ok := restarted.Consumer("c"); !ok || len(c.State.Open) > 0 {
			t.Errorf("got the consumer %+v, want it without open events", c)
		}

		snapshot()
		if _, err := os.Stat(shared.Path); !os.IsNotExist(err) {
			t.Errorf("after the next snapshot: got %v, want the segment's file removed", err)
		}
	})
}
