package dispatch

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker/internal/pulls"
	"github.com/pushd/pushd/protocol"
)

func TestAWaitingPullCostsNothingAndWakesAtOnce(t *testing.T) {
	testWorkers(t, 4, protocol.ConsumerSpec{Types: []string{"wanted"}, Lease: "1h"}, func(t *testing.T, w *workers) {
		for _, disturb := range []func(){func() {}, w.failOver, func() { w.publishMany("a", 600) }} {
			arrived := make(chan int)
			go func() { arrived <- len(w.pullFrom(w.edge, 10, time.Minute).Events) }()
			time.Sleep(time.Second)
			disturb()
			time.Sleep(5 * time.Second)
			before := w.calls.Load()
			time.Sleep(20 * time.Second)
			calls, began := w.calls.Load()-before, time.Now()
			if _, err := w.broker.Publish(t.Context(), &protocol.Publish{Event: protocol.Event{Topic: "a", Type: "wanted"}}); err != nil {
				t.Fatal(err)
			}
			if got := <-arrived; got != 1 || calls != 0 || time.Since(began) > 0 {
				t.Fatalf("got %d events after %v and %d idle calls, want 1 at once, and no call", got, time.Since(began), calls)
			}
		}
	})
}

func TestAPullWithoutAWaitFindsWhatItsReaderHasNotReadYet(t *testing.T) {
	testWorkers(t, 1, inOrder, func(t *testing.T, w *workers) {
		for round := range 20 {
			w.publish(fmt.Sprint("a", round), "x")
			w.publish(fmt.Sprint("b", round), "x")
			got := receiptsOf(w.pullFrom(w.edge, 100, 0))
			if len(got) != 2 {
				t.Fatalf("round %d: got %d events right after their publish, want 2", round, len(got))
			}
			w.ack(got...)
		}
		w.replayJobs("earliest")
		if got := w.pullFrom(w.edge, 100, 0); len(got.Events) == 0 {
			t.Error("got no event right after a replay")
		}
	})
}

func TestWorkersOnAllNodesTakeTurns(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{Lease: "1h"}, func(t *testing.T, w *workers) {
		var wg sync.WaitGroup
		got := make([]int, 4)
		for i, node := range []Consumers{w.edge, w.edge, w.Dispatcher.Consumers(), w.Dispatcher.Consumers()} {
			wg.Go(func() {
				for len(w.pullFrom(node, 1, 5*time.Second).Events) > 0 {
					got[i]++
				}
			})
		}
		for range 40 {
			time.Sleep(10 * time.Millisecond)
			w.publish("a", "1")
		}
		if wg.Wait(); fmt.Sprint(got) != "[10 10 10 10]" {
			t.Errorf("the workers got %v events, want 10 each", got)
		}
	})
}

func TestPartitionsTakeTurnsAndResponsesAreBounded(t *testing.T) {
	testWorkers(t, 4, protocol.ConsumerSpec{}, func(t *testing.T, w *workers) {
		for _, topic := range numbers(1, 16) {
			w.publishMany(topic, 10)
		}
		served := map[uint16]bool{}
		for range 4 {
			served[w.catalog.Current().PartitionOf(w.pull(1).Events[0].Topic)] = true
		}
		if full := len(w.pull(100).Events); len(served) != 4 || full != 100 {
			t.Errorf("four pulls served the partitions %v and a fifth got %d events, want all four and 100", served, full)
		}
		w.leaseAll(func([]string) {})
		for _, topic := range numbers(1, 8) {
			w.publish(topic, strings.Repeat("x", 1<<20))
		}
		for left := 8; left > 0; {
			body, _, err := w.edge.Pull(t.Context(), "jobs", "", 100, 0, 0)
			events := strings.Count(string(body), `"receipt"`)
			if left -= events; err != nil || events == 0 || len(body) > pulls.MaxBytes {
				t.Fatalf("got %d events in %d bytes, %v, want some in at most %d", events, len(body), err, pulls.MaxBytes)
			}
		}
	})
}

func TestLeasesThatReachNoWorkerCostNoAttempt(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{MaxAttempts: 1}, func(t *testing.T, w *workers) {
		abandoned, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, _, err := w.edge.Pull(abandoned, "jobs", "", 1, time.Minute, 0); err == nil {
			t.Error("an abandoned pull returned no error")
		}
		w.publish("a", "1")
		w.loseTake.Store(true)
		got := w.pullFrom(w.edge, 1, time.Second)
		if len(got.Events) != 1 || got.Events[0].Attempt != 1 {
			t.Fatalf("got %+v after a lost response, want the first attempt", got)
		}
		w.wantSettled("", pulls.OpRelease, 0, receiptsOf(got)...)
		w.logs[0].refuse.Store(1)
		w.wantPull("a/1#1")
		w.wantSettled(protocol.LeaseLost, pulls.OpAck, 0, receiptsOf(got)...)
	})
}

func TestWaitingPullsAreLimitedAndEndWithTheirConsumer(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{}, func(t *testing.T, w *workers) {
		codes := make(chan protocol.Code)
		for range pulls.MaxWaiting + 1 {
			go func() {
				_, _, err := w.edge.Pull(t.Context(), "jobs", "", 1, time.Minute, 0)
				codes <- protocol.CodeOf(err)
			}()
		}
		if got := <-codes; got != protocol.TooManyRequests {
			t.Errorf("got %s for a pull too many", got)
		}
		synctest.Wait()
		began := time.Now()
		if err := w.edge.Delete(t.Context(), "jobs"); err != nil {
			t.Fatal(err)
		}
		for range pulls.MaxWaiting {
			if got := <-codes; got != protocol.NoSuchConsumer || time.Since(began) > time.Second {
				t.Errorf("got %s %v after the deletion, want no_such_consumer at once", got, time.Since(began))
			}
		}
	})
}

func TestAPullWithoutALeaderIsAnErrorAndDrainIgnoresLeases(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{}, func(t *testing.T, w *workers) {
		w.publishMany("a", 2)
		r, began := receiptsOf(w.pull(1)), time.Now()
		reopen := w.Drain(t.Context(), 0)
		if took := time.Since(began); took > 0 {
			t.Errorf("the drain took %v", took)
		}
		if _, _, err := w.edge.Pull(t.Context(), "jobs", "", 1, 0, 0); protocol.CodeOf(err) != protocol.NoLeader {
			t.Errorf("got %v, want no_leader", err)
		}
		w.ack(r...)
		time.AfterFunc(time.Second, reopen)
		w.wantPull("a/2#1")
	})
}

func TestAPullOutlastsTheReplacementOfALeaderWithAHungDisk(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{}, func(t *testing.T, w *workers) {
		w.publishMany("a", 1)
		time.AfterFunc(4500*time.Millisecond, w.Drain(t.Context(), 0))
		w.wantPull("a/1#1")
	})
}

func TestAPullFindsItsTypeBehindManyOthers(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{Types: []string{"wanted"}}, func(t *testing.T, w *workers) {
		w.publishMany("a", 5000)
		for range 2 {
			if _, err := w.broker.Publish(t.Context(), &protocol.Publish{Event: protocol.Event{Topic: "a", Type: "wanted"}}); err != nil {
				t.Fatal(err)
			}
		}
		began := time.Now()
		if got := w.pull(1).Events; len(got) != 1 || got[0].Offset != 5001 || time.Since(began) > 100*time.Millisecond {
			t.Errorf("got %+v after %v, want offset 5001 within 100ms", got, time.Since(began))
		}
		w.wantPull("a/5002#1")
	})
}

// BenchmarkPullAndAck measures the cost of an event beside leases that other workers hold.
func BenchmarkPullAndAck(b *testing.B) {
	for _, held := range []int{90, 900} {
		for _, limit := range []int{1, 100} {
			b.Run(fmt.Sprintf("held=%d/limit=%d", held, limit), func(b *testing.B) {
				w := newWorkers(b, 1, protocol.ConsumerSpec{Lease: "1h"})
				defer w.close()
				w.publishMany("held", held)
				for left := held; left > 0; {
					left -= len(w.pullFrom(w.edge, 100, time.Second).Events)
				}
				b.ReportAllocs()
				for b.Loop() {
					w.publishMany("a", limit)
					w.ack(receiptsOf(w.pullFrom(w.edge, limit, time.Second))...)
				}
			})
		}
	}
}
