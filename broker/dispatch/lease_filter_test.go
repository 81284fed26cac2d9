package dispatch

import (
	"testing"
	"time"

	"github.com/pushd/pushd/broker/internal/pulls"
	"github.com/pushd/pushd/protocol"
)

func TestExcludingTheTypeOfAFailedJobMakesRoomInItsTopic(t *testing.T) {
	for _, delay := range []time.Duration{0, time.Hour} {
		testHeld(t, orderingParallel, func(t *testing.T, w *workers) {
			w.publishTyped("a", "old", 1)
			w.publishTyped("a", "new", 99)
			receipts := receiptsOf(w.pull(2))
			w.ackAll()
			w.wantSettled("", pulls.OpNack, delay, receipts[0])
			w.wantSettled("", pulls.OpNack, time.Hour, receipts[1])
			if w.offer() {
				t.Fatal("the topic is not full")
			}
			if _, err := w.edge.Patch(t.Context(), "jobs", protocol.ConsumerPatch{Types: &[]string{"new"}}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(5 * time.Second)
			if lag, room := w.status().Lag.Events, w.offer(); lag != 1 || !room {
				t.Errorf("a delay of %v: got a lag of %d and room %t, want 1 and true", delay, lag, room)
			}
			w.wantPull() // the other job keeps its delay
		})
	}
}
