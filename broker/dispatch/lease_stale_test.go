package dispatch

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker/internal/progress"
	"github.com/pushd/pushd/broker/internal/pulls"
	"github.com/pushd/pushd/protocol"
)

// A request that has timed out can reach the leader after its retry was refused, so lease_lost has to be final.
func TestAReceiptStaysStaleAfterAnotherReadersLeaseHasEnded(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{Lease: "1s"}, func(t *testing.T, w *workers) {
		stale, current := w.leaseFromTwoReaders()
		wantStale := func() {
			t.Helper()
			for _, op := range []string{pulls.OpAck, pulls.OpNack, pulls.OpDead, pulls.OpRelease, pulls.OpExtend} {
				w.wantSettled(protocol.LeaseLost, op, 0, stale)
			}
		}
		wantStale()
		w.wantSettled("", pulls.OpNack, time.Hour, current)
		wantStale()
		w.failOver()
		wantStale()
		time.Sleep(2 * progress.Backoff(2))
		w.wantPull("a/1#3")
		w.wantDead(0)
	})
}

// leaseFromTwoReaders lets two leases of an event expire, and leases it from a replay during the backoff.
func (w *workers) leaseFromTwoReaders() (stale, current string) {
	w.t.Helper()
	w.publishMany("a", 1)
	w.wantPull("a/1#1")
	time.Sleep(2 * time.Second)
	stale = w.wantPull("a/1#2")[0]
	time.Sleep(1500 * time.Millisecond)
	if _, err := w.edge.Replay(w.t.Context(), "jobs", "earliest"); err != nil {
		w.t.Fatal(err)
	}
	return stale, w.wantPull("a/1#1")[0]
}

func TestAReleaseDuringAnAbandonedHandoverSucceeds(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{}, func(t *testing.T, w *workers) {
		w.publish("a", "x")
		receipts := w.wantPull("a/1#1")
		w.logs[0].yielding.Store(true)
		pulled := make(chan int, 1)
		go func() {
			synctest.Wait() // until the release pauses before its retry
			w.logs[0].yielding.Store(false)
			pulled <- len(w.pullFrom(w.edge, 1, 0).Events)
		}()
		w.wantSettled("", pulls.OpRelease, 0, receipts...)
		if got := <-pulled; got != 1 {
			t.Errorf("another worker pulled %d events, want the released one", got)
		}
	})
}

func TestAReceiptStaysStaleDuringAHandover(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{}, func(t *testing.T, w *workers) {
		w.publish("a", "x")
		stale := w.wantPull("a/1#1")
		w.wantSettled("", pulls.OpRelease, 0, stale...)
		w.wantPull("a/1#1")
		w.logs[0].yielding.Store(true)
		time.AfterFunc(time.Second, func() { w.logs[0].yielding.Store(false) })
		w.wantSettled(protocol.LeaseLost, pulls.OpNack, 0, stale...)
	})
}
