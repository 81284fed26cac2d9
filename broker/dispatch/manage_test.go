package dispatch

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker/internal/signing"
	"github.com/pushd/pushd/protocol"
)

var ctx = context.Background()

func TestAReplaySendsTheSameIDsWhileNewEventsAreSent(t *testing.T) {
	testCluster(t, 2, trusting, func(t *testing.T, c *cluster) {
		w := c.create(protocol.WebhookSpec{})
		for i := range 2000 {
			c.publish(fmt.Sprint("t", i%5), fmt.Sprint(i))
		}
		time.Sleep(time.Minute)
		first := map[string]string{}
		for _, r := range c.network.requests("a.example") {
			first[r.body] = r.id
		}
		c.network.serve("a.example", slowly(10*time.Millisecond))
		from := len(c.network.requests("a.example"))
		if _, err := c.Replay(ctx, w.ID, "earliest"); err != nil {
			t.Fatal(err)
		}
		for i := range 20 { // while the replay is under way
			published := time.Now()
			c.publish("live", fmt.Sprint("live ", i))
			time.Sleep(100 * time.Millisecond)
			list := c.network.requests("a.example")
			at := slices.IndexFunc(list, func(r request) bool { return r.body == fmt.Sprint("live ", i) })
			if at < 0 || list[at].at.Sub(published) > 25*time.Millisecond {
				t.Errorf("a new event waited for the replay")
			}
		}
		time.Sleep(time.Minute)
		again := map[string]int{}
		for _, r := range c.network.requests("a.example")[from:] {
			if r.topic == "live" {
				continue
			}
			again[r.body]++
			if r.id != first[r.body] || r.header.Get("Pushd-Replay") != "1" {
				t.Errorf("event %s came as %s (replay %q), want %s", r.body, r.id, r.header.Get("Pushd-Replay"), first[r.body])
			}
		}
		if len(again) != 2000 {
			t.Errorf("replayed %d different events, want 2000", len(again))
		}
		for body, n := range again {
			if n != 1 {
				t.Errorf("event %s was replayed %d times", body, n)
			}
		}
		for p := range c.logs {
			if list := replicaOf(c.broker.Partition(uint16(p))).Consumers(); len(list) != 1 {
				t.Errorf("partition %d has %d consumers after the replay, want 1", p, len(list))
			}
		}
	})
}

func TestAnOrderedWebhookGoesBackToReplay(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		w := c.create(protocol.WebhookSpec{Ordering: orderingOrdered})
		for i := range 10 {
			c.publish("a", fmt.Sprint(i))
		}
		time.Sleep(time.Minute)
		if _, err := c.Replay(ctx, w.ID, "-3"); err != nil {
			t.Fatal(err)
		}
		c.publish("a", "10")
		time.Sleep(time.Minute)
		wantStrings(t, "sent", c.network.bodies("a.example"), append(numbers(0, 9), numbers(7, 10)...))
	})
}

func TestAPausedWebhookIsToldWhatRetentionRemoved(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		c.setPolicy(protocol.Policy{Pattern: "a", MaxEvents: 30})
		w := c.create(protocol.WebhookSpec{Topics: []string{"a"}})
		if _, err := c.Pause(ctx, w.ID); err != nil {
			t.Fatal(err)
		}
		c.publishMany("a", 100)
		if got := c.get(w.ID); got.State != protocol.WebhookPaused {
			t.Errorf("state: got %s, want paused", got.State)
		}
		if _, err := c.Resume(ctx, w.ID); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		got := c.network.bodies("a.example")
		slices.Sort(got)
		wantStrings(t, "sent", got, numbers(70, 99))
		if h := c.network.requests("a.example")[0].header.Get("Pushd-Gap"); h != "1-70; reason=expired" {
			t.Errorf("the first request tells of the gap %q, want 1-70", h)
		}
		lost := map[string]bool{}
		for _, e := range c.read(stateTopic) {
			var told struct {
				Gap      *protocol.Gap `json:"gap"`
				Position uint64        `json:"position"`
			}
			if err := json.Unmarshal(e.Data, &told); err != nil || e.Type != "pushd.webhook.gap" {
				t.Errorf("told %s %s, %v", e.Type, e.Data, err)
			}
			if told.Gap != nil {
				for i := told.Gap.From; i <= told.Gap.To; i++ {
					lost[fmt.Sprint(i)] = true
				}
				continue
			}
			lost[fmt.Sprint("position ", told.Position)] = true
		}
		if len(lost) != 70 {
			t.Errorf("told of %d lost events, want 70: %v", len(lost), lost)
		}
	})
}

// An endpoint is slow while its topics go on, so that retention takes what is next, again and again.
func TestAnOrderedWebhookReportsExactlyWhatRetentionRemoved(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		c.setPolicy(protocol.Policy{Pattern: "a", MaxEvents: 5})
		c.create(protocol.WebhookSpec{Topics: []string{"a"}, Ordering: orderingOrdered})
		c.network.serve("a.example", slowly(time.Second))
		for i := range 90 {
			c.publish("a", fmt.Sprint(i))
			time.Sleep(100 * time.Millisecond)
		}
		time.Sleep(time.Minute)
		had := map[uint64]int{}
		for _, r := range c.network.requests("a.example") {
			var n uint64
			_, _ = fmt.Sscan(r.header.Get("Pushd-Offset"), &n)
			had[n]++
			var from, to uint64
			if _, err := fmt.Sscanf(r.header.Get("Pushd-Gap"), "%d-%d;", &from, &to); err == nil && to != n-1 {
				t.Errorf("the request with event %d tells of the gap %d-%d, want it to end right before", n, from, to)
			}
		}
		sent := len(had)
		for _, e := range c.read(stateTopic) {
			var told struct {
				Gap protocol.Gap `json:"gap"`
			}
			if err := json.Unmarshal(e.Data, &told); err != nil || told.Gap.From == 0 {
				t.Errorf("told %s, %v", e.Data, err)
			}
			for n := told.Gap.From; n <= told.Gap.To; n++ {
				had[n]++
			}
		}
		for n := range uint64(90) {
			if had[n+1] != 1 {
				t.Errorf("event %d was sent or told of as lost %d times, want once", n+1, had[n+1])
			}
		}
		if sent > 40 {
			t.Errorf("%d events were sent: retention took too few for this test", sent)
		}
	})
}

func TestOneEventIsSentAgainUnderItsID(t *testing.T) {
	testCluster(t, 2, trusting, func(t *testing.T, c *cluster) {
		w := c.create(protocol.WebhookSpec{Topics: []string{"a", "b"}})
		c.network.serve("a.example", func(r request) (int, http.Header, error) {
			if r.body == "1" && r.n < 10 {
				return 422, http.Header{"Test-Body": {"no such order"}}, nil
			}
			return 200, nil, nil
		})
		c.publishMany("a", 3)
		c.publishMany("b", 3)
		time.Sleep(time.Second)
		list, err := c.Attempts(ctx, w.ID, protocol.WebhookAttemptQuery{Limit: 10, Failed: true, Topic: "a"})
		if err != nil || len(list.Attempts) != 1 || list.Attempts[0].Offset != 2 || list.Attempts[0].Response != "no such order" {
			t.Fatalf("failed attempts of topic a: got %+v, %v, want that with event 2 and its answer", list, err)
		}
		before := len(c.network.requests("a.example"))
		got, err := c.Resend(ctx, w.ID, protocol.WebhookResend{Topic: "a", Offset: 2})
		if err != nil || got.Delivered || got.Body != "no such order" {
			t.Errorf("got %+v, %v, want the endpoint's refusal", got, err)
		}
		ids := map[string]bool{}
		for i, r := range c.network.requests("a.example") {
			if r.topic == "a" && r.body == "1" {
				ids[r.id] = true
			} else if i >= before {
				t.Errorf("event %s of %s was sent again, too", r.body, r.topic)
			}
		}
		if len(ids) != 1 {
			t.Errorf("the event came under %d ids, want 1", len(ids))
		}
		for _, what := range []protocol.WebhookResend{{Topic: "a", Offset: 4}, {Topic: "a"}, {Topic: "c", Offset: 1}} {
			if _, err := c.Resend(ctx, w.ID, what); protocol.CodeOf(err) != protocol.BadRequest && protocol.CodeOf(err) != protocol.BadTopic {
				t.Errorf("%+v: got %v, want a refusal", what, err)
			}
		}
	})
}

// signs answers a challenge as the libraries of Standard Webhooks do.
func signs(key signing.Secret) answerer {
	return func(r request) (int, http.Header, error) {
		return 204, http.Header{"Webhook-Challenge-Response": {key.Agreement("", r.header.Get("Webhook-Challenge"))}}, nil
	}
}

func TestAnEndpointGetsNothingBeforeItAgrees(t *testing.T) {
	allow := func(origin string) answerer {
		return func(r request) (int, http.Header, error) {
			if r.method == http.MethodOptions {
				return 200, http.Header{"Webhook-Allowed-Origin": {origin}, "Webhook-Allowed-Rate": {"120"}}, nil
			}
			return 200, nil, nil
		}
	}
	echo := func(r request) (int, http.Header, error) {
		return 200, http.Header{"Test-Body": {r.body}}, nil
	}
	key := signing.Generate(signing.Secret{})
	for _, c := range []struct {
		name   string
		answer answerer
		agrees bool
	}{
		{"*", allow("*"), true},
		{"our origin", allow(origin), true},
		{"an origin that begins like ours", allow(origin + ".attacker.example"), false},
		{"200 to everything", always(200), false},
		{"echoing the challenge", echo, true},
		{"signing the challenge", signs(key), true},
	} {
		synctest.Test(t, func(t *testing.T) {
			o, later := shiftedClock(Options{})
			k := newCluster(t, 1, o)
			defer k.close()
			k.network.serve("a.example", c.answer)
			w := k.create(protocol.WebhookSpec{Secret: key.Text()})
			if w.State != protocol.WebhookVerifying {
				t.Errorf("%s: state %s, want verifying", c.name, w.State)
			}
			k.publish("a", "x")
			time.Sleep(time.Second)
			got := k.get(w.ID)
			events := 0
			for _, r := range k.network.requests("a.example") {
				if r.body == "x" {
					events++
				}
			}
			if c.agrees && (got.State != protocol.WebhookActive || events != 1) {
				t.Errorf("%s: %s, %d events sent; want active and 1", c.name, got.State, events)
			}
			if !c.agrees && (got.State != protocol.WebhookVerifying || events != 0 || got.LastError == "" || !strings.HasSuffix(got.StateReason, got.LastError) || len(k.network.requests("a.example")) != 2) {
				t.Errorf("%s: %s, %d events sent, %d requests, last error %q; want verifying, 0, 2", c.name, got.State, events, len(k.network.requests("a.example")), got.LastError)
			}
			if c.agrees {
				return
			}
			later.Store(int64(verifyFor))
			time.Sleep(2 * maxVerifyDelay)
			if got := k.get(w.ID); got.State != protocol.WebhookDisabled {
				t.Errorf("%s: a day later: %s, want disabled", c.name, got.State)
			}
		})
	}
}

func TestANewHostMustAgreeItself(t *testing.T) {
	testCluster(t, 1, Options{}, func(t *testing.T, c *cluster) {
		c.network.serve("a.example", func(request) (int, http.Header, error) {
			time.Sleep(5 * time.Second) // meanwhile the URL is changed
			return 200, http.Header{"Webhook-Allowed-Origin": {"*"}}, nil
		})
		w := c.create(protocol.WebhookSpec{})
		time.Sleep(time.Second)
		if _, err := c.Patch(ctx, w.ID, protocol.WebhookPatch{URL: new("https://b.example/")}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if got := c.get(w.ID); got.State != protocol.WebhookVerifying {
			t.Errorf("state %s, want verifying: the new host has not agreed", got.State)
		}
	})
}

func TestALateAnswerOfTheOldURLDoesNotCountForTheNewOne(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		c.network.serve("a.example", func(request) (int, http.Header, error) {
			time.Sleep(5 * time.Second) // meanwhile the URL is changed
			return 410, nil, nil
		})
		c.network.serve("b.example", always(200))
		w := c.create(protocol.WebhookSpec{})
		c.publish("a", "0")
		time.Sleep(time.Second)
		if _, err := c.Patch(ctx, w.ID, protocol.WebhookPatch{URL: new("https://b.example/")}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if got := c.get(w.ID); got.State != protocol.WebhookActive {
			t.Errorf("state %s (%s), want active", got.State, got.StateReason)
		}
		wantStrings(t, "sent to the new URL", c.network.bodies("b.example"), []string{"0"})
	})
}

func TestARateIsKept(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		c.create(protocol.WebhookSpec{Rate: 5})
		c.publishMany("a", 1000)
		time.Sleep(20 * time.Second)
		if n := len(c.network.requests("a.example")); n < 85 || n > 105 {
			t.Errorf("%d requests in 20 s, want about 100", n)
		}
	})
}

func TestTheOldSecretSignsForADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, later := shiftedClock(trusting)
		c := newCluster(t, 1, o)
		defer c.close()
		w := c.create(protocol.WebhookSpec{})
		rotated, err := c.RotateSecret(ctx, w.ID, "")
		if err != nil || rotated.Secret == w.Secret || rotated.Secret == "" {
			t.Fatalf("rotate: got %q, %v", rotated.Secret, err)
		}
		signatures := func() []string {
			time.Sleep(time.Second)
			c.publish("a", "x")
			time.Sleep(time.Second)
			list := c.network.requests("a.example")
			return strings.Fields(list[len(list)-1].header.Get("Webhook-Signature"))
		}
		if n := len(signatures()); n != 2 {
			t.Errorf("%d signatures at once, want 2", n)
		}
		later.Store(int64(secretOverlap))
		if n := len(signatures()); n != 1 {
			t.Errorf("%d signatures a day later, want 1", n)
		}
		if text := string(c.catalog.Current().Webhook(w.ID).Secrets[0].Sealed); strings.Contains(text, rotated.Secret[7:20]) {
			t.Errorf("the catalog has the secret in the open")
		}
	})
}

func TestFiveDaysOfFailureDisable(t *testing.T) {
	if testing.Short() {
		t.Skip("plays a long outage")
	}
	synctest.Test(t, func(t *testing.T) {
		o, later := shiftedClock(trusting)
		c := newCluster(t, 1, o)
		defer c.close()
		c.network.serve("a.example", down)
		w := c.create(protocol.WebhookSpec{})
		c.publish("a", "x")
		time.Sleep(time.Hour)
		passDays(later, 2)
		later.Add(int64(12 * time.Hour))
		c.publish("a", "y") // it is retried beyond the fifth day
		time.Sleep(10 * time.Minute)
		passDays(later, 2)
		time.Sleep(time.Hour)
		if got := c.get(w.ID); got.State != protocol.WebhookActive {
			t.Errorf("before: %s", got.State)
		}
		later.Add(int64(12 * time.Hour))
		time.Sleep(10 * time.Minute)
		if got := c.get(w.ID); got.State != protocol.WebhookDisabled || !strings.Contains(got.StateReason, "five days") {
			t.Errorf("after: %s (%s), want disabled", got.State, got.StateReason)
		}
		wantStrings(t, "told", c.toldStates(), []string{stateFailing, stateDead, stateDisabled})
	})
}

func TestAnEndpointThatWorksForAnotherNodeStaysEnabled(t *testing.T) {
	if testing.Short() {
		t.Skip("plays a long outage")
	}
	synctest.Test(t, func(t *testing.T) {
		o, later := shiftedClock(trusting)
		c := newCluster(t, 1, o)
		defer c.close()
		w := c.create(protocol.WebhookSpec{})
		c.publish("a", "x")
		time.Sleep(time.Second)
		works := c.nodes[0]
		works.leads.Store(false)
		c.start(o)
		c.network.serve("a.example", down)
		c.publish("a", "y")
		time.Sleep(time.Hour)
		passDays(later, 2)
		c.publish("a", "y")
		passDays(later, 2)
		c.publish("a", "y")
		later.Add(int64(24 * time.Hour))
		works.d.engine.Probe().SetLastGood(w.ID, o.Now().Add(-time.Hour)) // it delivers the events of another partition
		time.Sleep(time.Hour)
		if got := c.get(w.ID); got.State != protocol.WebhookActive {
			t.Errorf("%s (%s), want it active", got.State, got.StateReason)
		}
		for range 5 {
			c.publish("a", "z")
			passDays(later, 1)
		}
		if got := c.get(w.ID); got.State != protocol.WebhookDisabled {
			t.Errorf("five days after the last success: %s (%s), want it disabled", got.State, got.StateReason)
		}
	})
}

func TestAnImpossibleRequestIsRefusedWithAReason(t *testing.T) {
	c := newCluster(t, 1, Options{NoVerify: true})
	defer c.close()
	for _, s := range []protocol.WebhookSpec{
		{},
		{URL: "https://a.example/"},
		{URL: "http://a.example/", Topics: []string{"a"}},
		{URL: "https://user:pass@a.example/", Topics: []string{"a"}},
		{URL: "https://127.0.0.1/", Topics: []string{"a"}},
		{URL: "https://[::1]/", Topics: []string{"a"}},
		{URL: "https://a.example/#x", Topics: []string{"a"}},
		{URL: "not a url", Topics: []string{"a"}},
		{URL: "https://a.example/", Topics: []string{"a..b"}},
		{URL: "https://a.example/", Topics: []string{"a"}, Secret: "whsec_c2hvcnQ="},
		{URL: "https://a.example/", Topics: []string{"a"}, Secret: "v1,abc"},
		{URL: "https://a.example/", Topics: []string{"a"}, Ordering: "random"},
		{URL: "https://a.example/", Topics: []string{"a"}, Format: "xml"},
		{URL: "https://a.example/", Topics: []string{"a"}, Concurrency: 65},
		{URL: "https://a.example/", Topics: []string{"a"}, Rate: -1},
		{URL: "https://a.example/", Topics: []string{"a"}, MaxAge: "soon"},
		{URL: "https://a.example/", Topics: []string{"a"}, Headers: map[string]string{"Webhook-Id": "x"}},
		{URL: "https://a.example/", Topics: []string{"a"}, Headers: map[string]string{"X": "a\nb"}},
		{URL: "https://a.example/", Topics: []string{"a"}, After: "no-such-cursor"},
	} {
		if _, err := c.Create(ctx, s); err == nil || protocol.CodeOf(err).Status() != http.StatusBadRequest {
			t.Errorf("%+v: got %v, want a refusal", s, err)
		}
	}
	if len(replicaOf(c.broker.Partition(0)).Consumers()) != 0 {
		t.Errorf("refused registrations left consumers")
	}
}

func TestAPatchKeepsThePlace(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		w := c.create(protocol.WebhookSpec{Topics: []string{"a"}})
		c.publish("a", "0")
		time.Sleep(time.Second)
		topics, to := []string{"a", "b"}, "https://b.example/"
		if _, err := c.Patch(ctx, w.ID, protocol.WebhookPatch{Topics: &topics, URL: &to}); err != nil {
			t.Fatal(err)
		}
		c.publish("a", "1")
		c.publish("b", "2")
		time.Sleep(time.Second)
		wantStrings(t, "at the old URL", c.network.bodies("a.example"), []string{"0"})
		wantStrings(t, "at the new URL", c.network.bodies("b.example"), []string{"1", "2"})
		if _, err := c.Patch(ctx, "wh_none", protocol.WebhookPatch{}); protocol.CodeOf(err) != protocol.NoSuchWebhook {
			t.Errorf("an unknown one: got %v", err)
		}
	})
}
