package dispatch

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/internal/pulls"
	"github.com/pushd/pushd/protocol"
)

func wantRedeliveryStates(t testing.TB, items []broker.Item, want string) {
	t.Helper()
	var got []string
	for _, item := range items {
		got = append(got, cmp.Or(deadHeader(item.Event, "redelivery"), "-"))
	}
	if strings.Join(got, " ") != want {
		t.Errorf("got the redelivery states %q, want %q", got, want)
	}
}

func (w *workers) wantRedeliveryStates(limit int, want string) {
	w.t.Helper()
	b, err := w.edge.DeadLetters(w.t.Context(), "jobs", "", limit, func(string) bool { return true })
	if err != nil {
		w.t.Fatal(err)
	}
	wantRedeliveryStates(w.t, b.Items, want)
}

func (w *workers) redeliverJobs() {
	w.t.Helper()
	if _, err := w.edge.Redeliver(w.t.Context(), "jobs", ""); err != nil {
		w.t.Fatal(err)
	}
	time.Sleep(time.Second)
}

func TestAListedDeadLetterHasTheStateOfItsRedelivery(t *testing.T) {
	testWorkers(t, 2, protocol.ConsumerSpec{Topics: []string{"a"}, Lease: "1h"}, func(t *testing.T, w *workers) {
		w.publishMany("a", 3)
		w.wantSettled("", pulls.OpDead, 0, w.wantPull("a/1#1", "a/2#1", "a/3#1")...)
		w.wantRedeliveryStates(10, "- - -")
		w.redeliverJobs()
		w.wantRedeliveryStates(10, "pending pending pending")
		r := w.wantPull("a/1#1", "a/2#1", "a/3#1")
		w.ack(r[0])
		w.wantSettled("", pulls.OpDead, 0, r[1])
		w.publish("a", "new")
		w.wantSettled("", pulls.OpDead, 0, w.wantPull("a/4#1")...)
		w.failOver()
		w.wantRedeliveryStates(10, "done failed pending -")
		w.wantRedeliveryStates(2, "done failed")
		w.ack(r[2])
		w.redeliverJobs()
		w.wantRedeliveryStates(10, "done pending done pending")
		w.ack(w.wantPull("a/2#1", "a/4#1")...)
		w.wantRedeliveryStates(10, "done done done done")
	})
}

func TestADeadLetterBeforeTheStartOfARedeliveryHasNoState(t *testing.T) {
	testCluster(t, 3, trusting, func(t *testing.T, c *cluster) {
		id := c.withDeadLetters(protocol.WebhookSpec{}, "a1", "a2", "b1")
		c.network.serve("a.example", abortOnly("b1"))
		c.wantRedelivered(id, "-2", "a2", "b1")
		wantRedeliveryStates(t, c.deadLetters(id), "- done failed")
	})
}

func TestARedeliveryIsNotCalledDoneBehindTooManyNewerDeadLetters(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{Topics: []string{"a"}}, func(t *testing.T, w *workers) {
		bury := func(events int) {
			w.publishMany("a", events)
			w.leaseAll(func(r []string) { w.wantSettled("", pulls.OpDead, 0, r...) })
		}
		bury(1)
		w.redeliverJobs()
		w.ack(w.wantPull("a/1#1")...)
		bury(maxOwedLetters)
		w.wantRedeliveryStates(2, "done -")
		bury(1)
		w.wantRedeliveryStates(2, "unknown -")
	})
}
