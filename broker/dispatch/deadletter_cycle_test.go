package dispatch

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/broker/internal/pulls"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// endlessDeliveries is the number from which recipients stop rejecting, so that a cycle ends.
const endlessDeliveries = 500

// rejecters are recipients that reject every event, each given by its topics. The consumers are c0, c1 and so on.
type rejecters struct {
	webhooks, consumers []string
}

// register returns the recipients' dead-letter topics.
func (r rejecters) register(w *workers) (deadTopics []string) {
	w.network.serve("a.example", func(q request) (int, http.Header, error) {
		if q.n >= endlessDeliveries {
			return http.StatusOK, nil, nil
		}
		return abortOnly(q.body)(q)
	})
	for _, topics := range r.webhooks {
		hook := w.create(protocol.WebhookSpec{Topics: strings.Fields(topics), Verify: new(false)})
		deadTopics = append(deadTopics, deadTopic+hook.ID)
	}
	for i, topics := range r.consumers {
		w.put(fmt.Sprint("c", i), protocol.ConsumerSpec{Topics: strings.Fields(topics)})
		deadTopics = append(deadTopics, fmt.Sprint(protocol.ConsumerDeadPrefix, "c", i))
	}
	return deadTopics
}

// rejectAll runs until the deliveries stop, and returns their number.
func (r rejecters) rejectAll(w *workers) (deliveries int) {
	for leases, before := 0, -1; deliveries > before && deliveries < endlessDeliveries; {
		time.Sleep(time.Second)
		for i := range r.consumers {
			leases += w.reject(fmt.Sprint("c", i))
		}
		before, deliveries = deliveries, leases+len(w.network.requests("a.example"))
	}
	return deliveries
}

// reject dead-letters a consumer's available events, and returns their number.
func (w *workers) reject(name string) int {
	w.t.Helper()
	var pulled wire.Pulled
	body, _, err := w.edge.Pull(ctx, name, "", 100, 0, 0)
	if err == nil {
		err = json.Unmarshal(body, &pulled)
	}
	if err == nil && len(pulled.Events) > 0 {
		_, err = w.edge.settle(ctx, name, receiptsOf(pulled), pulls.Call{Op: pulls.OpDead})
	}
	if err != nil {
		w.t.Fatal(err)
	}
	return len(pulled.Events)
}

// chainOf returns the topics of consumers that each get the dead letters of the previous one.
func chainOf(first string, length int) []string {
	list := []string{first}
	for i := range length - 1 {
		list = append(list, fmt.Sprint(protocol.ConsumerDeadPrefix, "c", i))
	}
	return list
}

func TestRecipientsOfFailuresDoNotFeedEachOtherWithoutEnd(t *testing.T) {
	const hookDead, jobDead = "$webhook.dead.*", "$consumer.dead.*"
	ordersAnd := func(copies int, topics ...string) []string { return append(slices.Repeat(topics, copies), "orders") }
	for name, test := range map[string]struct {
		rejecters
		most int
	}{
		"webhooks":              {rejecters{webhooks: ordersAnd(1, hookDead, stateTopic)}, 9},
		"consumers":             {rejecters{consumers: ordersAnd(1, jobDead, consumerStateTopic)}, 9},
		"six on dead letters":   {rejecters{webhooks: ordersAnd(6, hookDead)}, 43},
		"three of each":         {rejecters{webhooks: ordersAnd(3, hookDead, stateTopic)}, 115},
		"crossed dead letters":  {rejecters{ordersAnd(1, jobDead), []string{hookDead}}, 4},
		"crossed state events":  {rejecters{ordersAnd(1, consumerStateTopic), []string{stateTopic}}, 4},
		"all on everything":     {rejecters{ordersAnd(2, "$webhook.** $consumer.**"), []string{"$webhook.** $consumer.**"}}, 25},
		"a ring":                {rejecters{consumers: chainOf("orders $consumer.dead.c3", 4)}, 6},
		"a chain":               {rejecters{consumers: chainOf("orders", 4)}, 4},
		"the longest chain":     {rejecters{consumers: chainOf("orders", 33)}, 33},
		"a chain and a monitor": {rejecters{[]string{jobDead}, chainOf("orders", 4)}, 8},
	} {
		testWorkers(t, 2, protocol.ConsumerSpec{Topics: []string{"unused"}}, func(t *testing.T, w *workers) {
			deadTopics := test.register(w)
			w.publish("orders", "x")
			if got := test.rejectAll(w); got > test.most {
				t.Errorf("%s: got %d deliveries, want at most %d", name, got, test.most)
			}
			for _, topic := range deadTopics {
				if len(w.read(topic)) == 0 {
					t.Errorf("%s: got nothing in %s, want the recipient's first failure", name, topic)
				}
			}
		})
	}
}

func TestAPublishersHeaderCannotPreventADeadLetter(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{}, func(t *testing.T, w *workers) {
		event := protocol.Event{Topic: "a", Headers: []protocol.Header{{Name: "pushd-dead-via", Value: "a"}}}
		_, err := w.broker.Publish(ctx, &protocol.Publish{Event: event})
		if err != nil {
			t.Fatal(err)
		}
		w.wantSettled("", pulls.OpDead, 0, w.wantPull("a/1#1")...)
		w.wantDead(1)
	})
}

func TestAnArchiverOfAChainKeepsEveryDeadLetter(t *testing.T) {
	testWorkers(t, 2, protocol.ConsumerSpec{Topics: []string{"unused"}}, func(t *testing.T, w *workers) {
		r := rejecters{consumers: append(chainOf("orders", 2), "$consumer.dead.c0 $consumer.dead.c1")}
		deadTopics := r.register(w)
		w.publish("orders", "x")
		r.rejectAll(w)
		if got := len(w.read(deadTopics[2])); got != 2 {
			t.Errorf("got %d dead letters of the archiver, want 2", got)
		}
	})
}
