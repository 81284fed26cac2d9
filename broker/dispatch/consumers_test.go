package dispatch

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/internal/command"
	"github.com/pushd/pushd/broker/internal/pulls"
	"github.com/pushd/pushd/protocol"
)

func TestPutUpdatesOnlyTheLeaseAndTheAttempts(t *testing.T) {
	topics := []string{"a", "b"}
	testWorkers(t, 1, protocol.ConsumerSpec{Topics: topics}, func(t *testing.T, w *workers) {
		w.publish("a", "1")
		if w.put("jobs", protocol.ConsumerSpec{Topics: []string{"b", "a"}, After: "latest", Lease: "1m", MaxAttempts: 3}) {
			t.Error("an existing consumer was created")
		}
		if v, got := w.status(), w.pull(1).Events; v.Lease != "1m" || v.MaxAttempts != 3 || len(got) != 1 || got[0].LeaseMS != 60_000 {
			t.Errorf("got %+v and %+v, want the new settings and the old progress", v, got)
		}
		for want, specs := range map[protocol.Code][]protocol.ConsumerSpec{
			protocol.Conflict:   {{Topics: topics[:1]}, {Topics: topics, Types: []string{"t"}}, {Topics: topics, Ordering: orderingOrdered}},
			protocol.BadRequest: {{Topics: topics, Lease: "999ms"}, {Topics: topics, Lease: "13h"}, {Topics: topics, MaxAttempts: -1}, {Topics: topics, Ordering: "x"}},
			protocol.BadTopic:   {{}},
		} {
			for _, spec := range specs {
				if _, _, err := w.edge.Put(t.Context(), "jobs", spec); protocol.CodeOf(err) != want {
					t.Errorf("%+v: got %v, want %s", spec, err, want)
				}
			}
		}
	})
}

func TestConcurrentPutsCreateOneConsumer(t *testing.T) {
	testWorkers(t, 2, protocol.ConsumerSpec{}, func(t *testing.T, w *workers) {
		var wg sync.WaitGroup
		var created atomic.Int32
		for range 8 {
			wg.Go(func() {
				if w.put("new", protocol.ConsumerSpec{Topics: []string{"a"}}) {
					created.Add(1)
				}
			})
		}
		wg.Wait()
		w.later.Store(int64(2 * orphanAge))
		w.engine.Probe().Sweep()
		if got := len(replicaOf(w.broker.Partition(0)).Consumers()); created.Load() != 1 || got != 2 {
			t.Errorf("got %d creations and %d stored readers after the sweep, want 1 and 2", created.Load(), got)
		}
	})
}

func TestARecreatedConsumerInheritsNothing(t *testing.T) {
	testWorkers(t, 2, protocol.ConsumerSpec{}, func(t *testing.T, w *workers) {
		w.publishMany("a", 2)
		old := w.wantPull("a/1#1", "a/2#1")
		w.wantSettled("", pulls.OpDead, 0, old[0])
		if err := w.edge.Delete(t.Context(), "jobs"); err != nil {
			t.Fatal(err)
		}
		if _, err := w.edge.Ack(t.Context(), "jobs", old); protocol.CodeOf(err) != protocol.NoSuchConsumer {
			t.Errorf("got %v after the deletion, want no_such_consumer", err)
		}
		w.put("jobs", protocol.ConsumerSpec{Topics: []string{"a"}, After: "earliest"})
		if b, err := w.edge.DeadLetters(t.Context(), "jobs", "", 10, func(string) bool { return true }); err != nil || len(b.Items) > 0 {
			t.Errorf("got the dead letters %+v, %v, want none", b.Items, err)
		}
		r := w.wantPull("a/1#1", "a/2#1")
		w.wantSettled(protocol.BadReceipt, pulls.OpAck, 0, old...)
		w.wantSettled("", pulls.OpDead, 0, r[0])
		w.wantDead(1)
	})
}

// deleteAndLeaveDeadLetters deletes a consumer while the disk of its dead letters is full.
func (w *workers) deleteAndLeaveDeadLetters(name string) {
	w.t.Helper()
	w.logs[0].full.Store(true)
	defer w.logs[0].full.Store(false)
	if err := w.edge.Delete(w.t.Context(), name); err != nil {
		w.t.Fatal(err)
	}
	if len(w.read(protocol.ConsumerDeadPrefix+name)) == 0 {
		w.t.Fatal("the dead letters are gone with their consumer")
	}
}

// Workers create their consumer at the same time. A deletion from the slower one could erase the first dead letters.
func TestANewConsumerDeletesOnlyDeadLettersThatExist(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{}, func(t *testing.T, w *workers) {
		if n := w.logs[0].count(byte(command.Delete)); n > 0 {
			t.Errorf("got %d deletions for a new name, want none", n)
		}
		w.publish("a", "1")
		w.wantSettled("", pulls.OpDead, 0, w.wantPull("a/1#1")...)
		w.deleteAndLeaveDeadLetters("jobs")
		w.put("jobs", protocol.ConsumerSpec{Topics: []string{"a"}})
		if b, err := w.edge.DeadLetters(t.Context(), "jobs", "", 10, func(string) bool { return true }); err != nil || len(b.Items) > 0 {
			t.Errorf("got the dead letters %+v, %v, want none", b.Items, err)
		}
	})
}

func TestADelayedRequestErasesNoDeadLetterOfTheNextConsumer(t *testing.T) {
	spec := protocol.ConsumerSpec{Topics: []string{"a"}}
	for _, request := range []string{"deletion", "creation"} {
		t.Run(request, func(t *testing.T) {
			testWorkers(t, 1, spec, func(t *testing.T, w *workers) {
				w.publish("a", "1")
				w.wantSettled("", pulls.OpDead, 0, w.wantPull("a/1#1")...)
				slow, done := context.WithValue(t.Context(), delayed{}, time.Second), make(chan error, 1)
				if request == "deletion" {
					go func() { done <- w.edge.Delete(slow, "jobs") }()
				} else {
					w.deleteAndLeaveDeadLetters("jobs")
					go func() {
						_, _, err := w.edge.Put(slow, "jobs", spec)
						done <- err
					}()
				}
				time.Sleep(time.Second / 2)
				w.put("jobs", spec)
				w.publish("a", "2")
				w.wantSettled("", pulls.OpDead, 0, w.wantPull("a/2#1")...)
				if err := <-done; err != nil {
					t.Fatal(err)
				}
				if b, err := w.edge.DeadLetters(t.Context(), "jobs", "", 10, func(string) bool { return true }); err != nil || len(b.Items) != 1 {
					t.Errorf("got the dead letters %+v, %v, want the one of the second consumer", b.Items, err)
				}
			})
		})
	}
}

func TestConsumersAndWebhooksAreListedApart(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{}, func(t *testing.T, w *workers) {
		hook := w.create(protocol.WebhookSpec{})
		for _, name := range []string{"jobs-2", "job", "replay"} {
			w.put(name, protocol.ConsumerSpec{Topics: []string{"a"}})
		}
		var names []string
		for after, more := "", true; more; more = after != "" {
			page, err := w.edge.List(t.Context(), after, 1)
			if err != nil {
				t.Fatal(err)
			}
			names, after = append(names, page.Consumers[0].Name), page.Next
		}
		wantStrings(t, "consumers", names, []string{"job", "jobs", "jobs-2", "replay"})
		if list, err := w.Select(t.Context(), protocol.WebhookQuery{}); err != nil || len(list.Webhooks) != 1 || list.Webhooks[0].ID != hook.ID {
			t.Errorf("got %+v, %v, want only the webhook", list, err)
		}
		if err := w.Delete(t.Context(), w.catalog.Current().Consumer("jobs").ID); protocol.CodeOf(err) != protocol.NoSuchWebhook {
			t.Errorf("deleting a consumer as a webhook: got %v", err)
		}
	})
}

func TestARestoredConsumerResumesAtItsOldestUnfinishedEvent(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{Lease: "1m"}, func(t *testing.T, w *workers) {
		for i := range 3 {
			time.Sleep(time.Second)
			w.publish("a", fmt.Sprint(i))
		}
		w.ack(receiptsOf(w.pull(2))[0])
		list, err := w.edge.Export(t.Context(), "", 0)
		if err != nil || len(list.Consumers) != 1 {
			t.Fatalf("got %+v, %v", list, err)
		}
		if err := w.edge.Delete(t.Context(), "jobs"); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if v, err := w.edge.Import(t.Context(), list.Consumers[0]); err != nil || v.Lease != "1m" {
				t.Fatalf("got %+v, %v", v, err)
			}
		}
		w.wantPull("a/2#1", "a/3#1")
	})
}

func TestAConsumersDeadLettersAreRedeliveredInOrder(t *testing.T) {
	testWorkers(t, 4, protocol.ConsumerSpec{Topics: []string{"a"}, Ordering: orderingOrdered, MaxAttempts: 2}, func(t *testing.T, w *workers) {
		redeliver := func() {
			t.Helper()
			if _, err := w.edge.Redeliver(t.Context(), "jobs", ""); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		w.publishMany("a", 2)
		w.wantSettled("", pulls.OpDead, 0, w.wantPull("a/1#1")...)
		w.wantSettled("", pulls.OpDead, 0, w.wantPull("a/2#1")...)
		redeliver()
		w.wantSettled("", pulls.OpNack, time.Hour, w.wantPull("a/1#1")...)
		redeliver() // restarts the attempts
		w.failOver()
		time.Sleep(time.Second)
		first := w.wantPull("a/1#1")
		if v := w.status(); v.Leased != 1 || v.Lag.Events != 2 {
			t.Errorf("got %d leased and a lag of %d, want 1 and 2", v.Leased, v.Lag.Events)
		}
		w.failOver()
		w.ack(first...)
		w.wantSettled("", pulls.OpDead, 0, w.wantPull("a/2#1")...)
		w.wantPull()
		redeliver()
		w.ack(w.wantPull("a/2#1")...)
		redeliver()
		w.wantPull()
	})
}

func TestAConsumerOfItsOwnDeadLettersDoesNotCirculateThem(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{Topics: []string{"a", "$consumer.dead.*"}}, func(t *testing.T, w *workers) {
		w.publish("a", "1")
		w.wantSettled("", pulls.OpDead, 0, w.wantPull("a/1#1")...)
		w.wantSettled("", pulls.OpDead, 0, w.wantPull("$consumer.dead.jobs/1#1")...)
		w.wantPull()
	})
}

func TestALeaderThatCannotCommitStoresNoDeadLetter(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{MaxAttempts: 1}, func(t *testing.T, w *workers) {
		w.publish("a", "1")
		w.wantPull("a/1#1")
		w.logs[0].refuse.Store(1 << 20)
		time.Sleep(time.Minute)
		w.wantDead(0)
		w.logs[0].refuse.Store(0)
		time.Sleep(2 * readRetry)
		w.wantDead(1)
	})
}

func TestANodeThatMissedACreationDoesNotDenyTheConsumer(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{}, func(t *testing.T, w *workers) {
		var cutOff atomic.Bool
		n := w.start(Options{Self: "behind", Call: w.call, RequireCurrent: func(ctx context.Context, what string) error {
			return broker.RequireCurrent(ctx, !cutOff.Load(), what)
		}})
		n.leads.Store(false)
		w.byID.Store("behind", n.d.Consumers())
		if _, err := n.d.Consumers().Lookup(t.Context(), "new"); protocol.CodeOf(err) != protocol.NoSuchConsumer {
			t.Fatalf("got %v before the creation, want no_such_consumer", err)
		}
		cutOff.Store(true)
		if _, err := n.d.Consumers().Lookup(t.Context(), "new"); protocol.CodeOf(err) != protocol.NoLeader {
			t.Errorf("got %v, want no_leader: another node may have created it since", err)
		}
	})
}
