package dispatch

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/internal/pulls"
	"github.com/pushd/pushd/protocol"
)

func TestAFullDeadLetterTopicIsLogged(t *testing.T) {
	for policy, want := range map[protocol.Policy]int{{MaxEvents: 100}: 1, {MaxBytes: 20_000}: 1, {MaxEvents: 1000}: 0} {
		log, err := os.Create(filepath.Join(t.TempDir(), "log"))
		if err != nil {
			t.Fatal(err)
		}
		defer log.Close()
		testCluster(t, 1, Options{NoVerify: true, Log: slog.New(slog.NewTextHandler(log, nil))}, func(t *testing.T, c *cluster) {
			c.pause(c.create(protocol.WebhookSpec{}).ID)
			policy.Pattern = deadTopic + "*"
			c.setPolicy(policy)
			c.setPolicy(protocol.Policy{Pattern: "a", MaxAge: "4s"})
			c.publishMany("a", 600)
			time.Sleep(5 * time.Second)
		})
		if text, err := os.ReadFile(log.Name()); err != nil || strings.Count(string(text), "dead-letter topic is") != want {
			t.Errorf("%+v: got %s (%v), want %d warnings", policy, text, err, want)
		}
	}
}

func TestAnEventThatFailsAgainInAReplayCanBeRedelivered(t *testing.T) {
	for _, ordering := range []string{orderingParallel, orderingOrdered} {
		testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
			id := c.withDeadLetters(protocol.WebhookSpec{Topics: []string{"a"}, Ordering: ordering}, "a1")
			c.publish("a", "a2")
			time.Sleep(time.Second)
			c.wantRedelivered(id, "", "a1")
			for range 2 {
				c.network.serve("a.example", abortOnly("a1", "a2"))
				if _, err := c.Replay(t.Context(), id, "earliest"); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Second)
				c.network.serve("a.example", always(200))
				c.wantRedelivered(id, "", "a1", "a2")
				c.wantRedelivered(id, "")
			}
			sent, listed := c.network.requests("a.example"), c.deadLetters(id)
			if len(listed) != 2 || listed[0].Event.ID != sent[0].id || listed[1].Event.ID != sent[1].id {
				t.Errorf("%s: got the list %+v, want each event once, under its webhook-id", ordering, listed)
			}
		})
		testWorkers(t, 1, protocol.ConsumerSpec{Topics: []string{"a"}, Ordering: ordering}, func(t *testing.T, w *workers) {
			w.publishMany("a", 1)
			for range 3 {
				w.wantSettled("", pulls.OpDead, 0, w.wantPull("a/1#1")...)
				if _, err := w.edge.Redeliver(t.Context(), "jobs", ""); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Second)
				w.ack(w.wantPull("a/1#1")...)
				if _, err := w.edge.Replay(t.Context(), "jobs", "earliest"); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Second)
			}
			announced := slices.DeleteFunc(w.read(consumerStateTopic), func(r *broker.Record) bool { return r.Type != "pushd.consumer.dead_letter" })
			if len(announced) != 3 {
				t.Errorf("%s: got %d dead letters announced, want 3", ordering, len(announced))
			}
		})
	}
}
