package dispatch

import (
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker/internal/pulls"
	"github.com/pushd/pushd/protocol"
)

func (c *cluster) erase(topic string, offsets ...uint64) {
	c.t.Helper()
	info, err := c.broker.Topic(ctx, topic)
	if err == nil {
		err = c.broker.EraseEvents(ctx, topic, info.Epoch, offsets)
	}
	if err != nil {
		c.t.Fatal(err)
	}
}

func TestAnErasedJobGetsNoFurtherAttemptAndNoDeadLetter(t *testing.T) {
	testWorkers(t, 2, protocol.ConsumerSpec{Topics: []string{"a"}, Lease: "10s"}, func(t *testing.T, w *workers) {
		w.publishMany("a", 4)
		receipts := w.wantPull("a/1#1", "a/2#1", "a/3#1", "a/4#1")
		w.publishMany("a", 1)
		w.erase("a", 1, 2, 3, 5)
		w.ack(receipts[0])
		w.wantSettled("", pulls.OpDead, 0, receipts[1])
		time.Sleep(time.Minute)
		w.ack(w.wantPull("a/4#2")...)
		time.Sleep(time.Second)
		if s := w.status(); s.Lag.Events != 0 || s.DeadLetters != 0 {
			t.Errorf("got %+v, want no lag and no dead letter", s)
		}
	})
}

func TestAnEventThatIsErasedDuringItsLastRequestGetsNoDeadLetter(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		c.network.serve("a.example", func(q request) (int, http.Header, error) {
			time.Sleep(2 * time.Second)
			return abortOnly(q.body)(q)
		})
		id := c.create(protocol.WebhookSpec{Topics: []string{"a"}}).ID
		c.publish("a", "erased")
		c.publish("a", "kept")
		time.Sleep(time.Second)
		c.erase("a", 1)
		time.Sleep(time.Minute)
		c.wantLag(id, 0)
		if dead, sent := c.read(deadTopic+id), len(c.posts()); sent != 2 || len(dead) != 1 || string(dead[0].Data) != "kept" {
			t.Errorf("got %d requests and the dead letters %v, want 2 and that of the second", sent, dead)
		}
		_, err := c.Resend(ctx, id, protocol.WebhookResend{Topic: "a", Offset: 1})
		if protocol.CodeOf(err) != protocol.EventsGone {
			t.Errorf("a resend: got %v, want events_gone", err)
		}
	})
}

func TestListsCountsAndRedeliveriesSkipAnErasedDeadLetter(t *testing.T) {
	testWorkers(t, 2, protocol.ConsumerSpec{Topics: []string{"a"}, Lease: "1h"}, func(t *testing.T, w *workers) {
		const topic = protocol.ConsumerDeadPrefix + "jobs"
		wantListed := func(count uint64, want ...uint64) {
			t.Helper()
			b, err := w.edge.DeadLetters(ctx, "jobs", "", 10, func(string) bool { return true })
			var got []uint64
			for _, item := range b.Items {
				got = append(got, item.Event.Offset)
			}
			if counted := w.status().DeadLetters; err != nil || !slices.Equal(got, want) || counted != count {
				t.Errorf("got the offsets %v, a count of %d and %v; want %v and %d", got, counted, err, want, count)
			}
		}
		w.publishMany("a", 2)
		w.wantSettled("", pulls.OpDead, 0, w.wantPull("a/1#1", "a/2#1")...)
		wantListed(2, 1, 2)
		w.erase("a", 1)
		wantListed(1, 2)

		w.redeliverJobs()
		w.wantSettled("", pulls.OpDead, 0, w.wantPull("a/2#1")...)
		wantListed(2, 2)
		w.erase(topic, 2)
		wantListed(1, 3) // the repeat has the content too, so it must not stay hidden
		w.erase(topic, 3)
		wantListed(0)
		w.redeliverJobs()
		w.wantPull()
	})
}

func TestAnErasureReachesTheLetterOfADeadLetterThatHasExpired(t *testing.T) {
	testCluster(t, 2, trusting, func(t *testing.T, c *cluster) {
		c.network.serve("a.example", abortOnly("secret", "kept"))
		first := c.create(protocol.WebhookSpec{Topics: []string{"a"}}).ID
		second := c.create(protocol.WebhookSpec{Topics: []string{deadTopic + first}}).ID
		c.setPolicy(protocol.Policy{Pattern: deadTopic + first, MaxAge: "1m"})
		c.publish("a", "secret")
		c.publish("a", "kept")
		time.Sleep(time.Second)
		c.redeliverFor(time.Second, second, "") // both fail again
		time.Sleep(5 * time.Minute)
		c.erase("a", 1)
		var got []string
		for _, letter := range c.read(deadTopic + second) {
			got = append(got, string(letter.Data))
		}
		slices.Sort(got)
		wantStrings(t, "dead letters", got, []string{"kept", "kept", "{}", "{}"})
	})
}

func TestARedeliverySkipsADeadLetterThatTheRemovalHasMissed(t *testing.T) {
	testWorkers(t, 2, protocol.ConsumerSpec{Topics: []string{"a"}}, func(t *testing.T, w *workers) {
		w.publishMany("a", 2)
		w.wantSettled("", pulls.OpDead, 0, w.wantPull("a/1#1", "a/2#1")...)
		late := w.read(protocol.ConsumerDeadPrefix + "jobs")[0].Event
		late.ID = "late"
		w.erase("a", 1)
		_, err := w.broker.Publish(ctx, &protocol.Publish{Event: late})
		if err == nil {
			_, err = w.edge.Redeliver(ctx, "jobs", "")
		}
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		w.wantPull("a/2#1")
	})
}
