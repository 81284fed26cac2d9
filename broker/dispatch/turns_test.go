package dispatch

import (
	"fmt"
	"testing"
	"time"

	"github.com/pushd/pushd/broker/internal/pulls"
)

// releaseUntil releases every event that it pulls, until it gets one of a topic. It returns that event's receipt.
func (w *workers) releaseUntil(topic string, mostPulls int) (receipt string) {
	w.t.Helper()
	for range mostPulls {
		for _, e := range w.pull(10).Events {
			if e.Topic == topic {
				receipt = e.Receipt
			} else {
				w.wantSettled("", pulls.OpRelease, 0, e.Receipt)
			}
		}
		if receipt != "" {
			return receipt
		}
	}
	w.t.Fatalf("got no event of %s in %d pulls", topic, mostPulls)
	return ""
}

func TestReleasedEventsLeaveTurnsToOtherTopics(t *testing.T) {
	for _, topics := range []int{1, 16, 300} {
		for _, failOver := range []bool{false, true} {
			t.Run(fmt.Sprintf("%d topics, failover %v", topics, failOver), func(t *testing.T) {
				testWorkers(t, 1, forAnHour, func(t *testing.T, w *workers) {
					for i := range topics {
						w.publishMany(fmt.Sprint("released.", i), 3000/topics)
					}
					var batches [][]string
					for range 9 {
						batches = append(batches, receiptsOf(w.pull(100)))
					}
					for _, receipts := range batches {
						w.wantSettled("", pulls.OpRelease, 0, receipts...)
					}
					if failOver {
						w.failOver()
					}
					w.publish("healthy", "x")
					round := topics/10 + 2
					w.wantSettled("", pulls.OpNack, 2*time.Second, w.releaseUntil("healthy", round))
					time.Sleep(3 * time.Second)
					w.ack(w.releaseUntil("healthy", 2*round))
				})
			})
		}
	}
}

func TestADueRetryDoesNotWaitForThoseOfAnotherTopic(t *testing.T) {
	testWorkers(t, 1, forAnHour, func(t *testing.T, w *workers) {
		w.publishMany("failing", 1000)
		w.publish("healthy", "x")
		w.nackAll(time.Second)
		time.Sleep(2 * time.Second)
		w.ack(w.releaseUntil("healthy", 1))
	})
}
