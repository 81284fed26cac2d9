package dispatch

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

func (c *cluster) posts() []request {
	return slices.DeleteFunc(c.network.requests("a.example"), func(r request) bool { return r.method != http.MethodPost })
}

func byMethod(options, post answerer) answerer {
	return func(r request) (int, http.Header, error) {
		if r.method == http.MethodOptions {
			return options(r)
		}
		return post(r)
	}
}

func echoing(r request) (int, http.Header, error) {
	return 200, http.Header{"Test-Body": {r.body}}, nil
}

func TestTheHandshakeRespectsTheEndpointsResponse(t *testing.T) {
	for name, want := range map[string]struct {
		answer        answerer
		posts         int
		state, reason string
	}{
		"2xx without the challenge": {always(204), 1, protocol.WebhookVerifying, `"verify": false`},
		"429 to OPTIONS":            {retryAfter(429, "120"), 0, protocol.WebhookVerifying, "00:02:00Z"},
		"429 to the challenge":      {byMethod(always(405), retryAfter(429, "120")), 1, protocol.WebhookVerifying, "00:02:00Z"},
		"410 to OPTIONS":            {always(410), 0, protocol.WebhookDisabled, "410"},
		"410 to the challenge":      {byMethod(always(405), always(410)), 1, protocol.WebhookDisabled, "410"},
		"OPTIONS is dropped":        {byMethod(down, echoing), 1, protocol.WebhookActive, ""},
		"OPTIONS hangs":             {byMethod(hang, echoing), 1, protocol.WebhookActive, ""},
	} {
		testCluster(t, 1, Options{}, func(t *testing.T, c *cluster) {
			c.network.serve("a.example", want.answer)
			w := c.create(protocol.WebhookSpec{})
			time.Sleep(110 * time.Second)
			if got := c.get(w.ID); got.State != want.state || !strings.Contains(got.StateReason, want.reason) || len(c.posts()) != want.posts {
				t.Errorf("%s: got %s (%s) after %d challenges, want %+v", name, got.State, got.StateReason, len(c.posts()), want)
			}
			c.network.serve("a.example", echoing)
			c.resume(w.ID)
			time.Sleep(time.Second)
			if got := c.get(w.ID); got.State != protocol.WebhookActive {
				t.Errorf("%s: got %s after resume, want active", name, got.State)
			}
		})
	}
}

func TestVerificationCanBeSkippedForOneWebhook(t *testing.T) {
	testCluster(t, 1, Options{}, func(t *testing.T, c *cluster) {
		w := c.create(protocol.WebhookSpec{Verify: new(false)})
		c.publish("a", "x")
		time.Sleep(time.Second)
		wantStrings(t, "requests", c.network.bodies("a.example"), []string{"x"})
		for i, p := range []protocol.WebhookPatch{{URL: new("https://b.example/")}, {Verify: new(true)}, {Verify: new(false)}} {
			got, err := c.Patch(ctx, w.ID, p)
			if want := i == 1; err != nil || *got.Verify != want || (got.State == protocol.WebhookVerifying) != want {
				t.Errorf("patch %d: got %+v, %v, want verifying = %v", i, got, err, want)
			}
		}
		if _, err := c.Patch(ctx, w.ID, protocol.WebhookPatch{URL: new("https://127.0.0.1/")}); protocol.CodeOf(err) != protocol.BadRequest {
			t.Errorf("a private address: got %v, want %s", err, protocol.BadRequest)
		}
	})
}

func TestADeliveryCarriesTheOriginAndTheTraceState(t *testing.T) {
	testCluster(t, 1, Options{Origin: "events.example"}, func(t *testing.T, c *cluster) {
		c.network.serve("a.example", func(r request) (int, http.Header, error) {
			return 200, http.Header{"Webhook-Allowed-Origin": {strings.ToUpper(r.header.Get("Webhook-Request-Origin"))}}, nil
		})
		c.create(protocol.WebhookSpec{Types: []string{" order.*"}, Rate: 1})
		c.publishMany("a", 100) // filtered events do not count against the rate
		_, err := c.broker.Publish(ctx, &protocol.Publish{Event: protocol.Event{Topic: "a", Type: "order.paid/eu", Headers: []protocol.Header{
			{Name: "traceparent", Value: "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"}, {Name: "tracestate", Value: "a=1,b=2"},
		}}})
		time.Sleep(5 * time.Second)
		got := c.posts()
		if err != nil || len(got) != 1 || got[0].header.Get("Tracestate") != "a=1,b=2" || got[0].header.Get("Webhook-Request-Origin") != "events.example" {
			t.Fatalf("got %+v, %v, want one request with both headers", got, err)
		}
		if got, want := got[0].header.Get("Pushd-Event-Type"), "order.paid%2Feu"; got != want {
			t.Errorf("got type %q, want %q", got, want)
		}
	})
}

func TestTheStateReasonSaysWhenRetryAfterEnds(t *testing.T) {
	for value, want := range map[string]string{
		"7.5": "01T00:00:08Z", "1500": "01T00:25:00Z", "99999999999999999999": "02T00:00:00Z",
		"Sat, 01 Jan 2000 02:00:00 +0100": "01T01:00:00Z", "2000-01-01T03:00:00Z": "01T03:00:00Z", "NaN": "01T00:00:02Z", "-5": "01T00:00:02Z",
	} {
		testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
			c.network.serve("a.example", retryAfter(429, value))
			w := c.create(protocol.WebhookSpec{})
			c.publish("a", "x")
			time.Sleep(time.Second)
			if got := c.get(w.ID).StateReason; !strings.Contains(got, "until 2000-01-"+want) {
				t.Errorf("Retry-After: %s: got %q, want until %s", value, got, want)
			}
			c.pause(w.ID)
			c.resume(w.ID)
			time.Sleep(1600 * time.Millisecond) // the event keeps its own backoff
			if got := len(c.posts()); got != 2 {
				t.Errorf("Retry-After: %s: got %d requests after pause and resume, want 2", value, got)
			}
		})
	}
}

func TestURLsAreNormalizedOrRejected(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		for text, want := range map[string]string{
			" https://a.example/x \r\n": "https://a.example/x", "https://a.example?name=a b": "https://a.example?name=a%20b",
			`https://a.example/a%2Fb ü?q="1"+%20`: "https://a.example/a%2Fb%20%C3%BC?q=%221%22+%20",
			"https://a.example:65536/":            "", "https://a b.example/": "", "https://a.example/a\nb": "", "https://a.example/50%": "",
		} {
			if w, err := c.Create(ctx, protocol.WebhookSpec{URL: text, Topics: []string{"a"}}); w.URL != want {
				t.Errorf("%q: got %q, %v, want %q", text, w.URL, err, want)
			}
		}
	})
}

func TestAnIdempotencyKeyCreatesOneWebhook(t *testing.T) {
	testCluster(t, 2, trusting, func(t *testing.T, c *cluster) {
		spec := protocol.WebhookSpec{URL: "https://a.example/", Topics: []string{"a"}}
		var first protocol.Webhook
		c.nodes[0].first = func() { first, _ = c.CreateOnce(ctx, "k", spec) }
		for _, when := range []string{"concurrently", "later"} {
			if w, err := c.CreateOnce(ctx, "k", spec); err != nil || w.ID != first.ID || w.Secret != first.Secret || w.Secret == "" {
				t.Errorf("%s: got %+v, %v, want %+v", when, w, err, first)
			}
		}
		if _, err := c.RotateSecret(ctx, first.ID, ""); err != nil {
			t.Fatal(err)
		}
		if w, err := c.CreateOnce(ctx, "k", spec); err != nil || w.Secret != "" {
			t.Errorf("after a rotation: got %q, %v, want no secret", w.Secret, err)
		}
		spec.Topics = []string{"b"}
		if _, err := c.CreateOnce(ctx, "k", spec); protocol.CodeOf(err) != protocol.Conflict {
			t.Errorf("other settings: got %v, want %s", err, protocol.Conflict)
		}
		if w, err := c.CreateOnce(ctx, "other", spec); err != nil || w.ID == first.ID {
			t.Errorf("another key: got %s, %v, want a new webhook", w.ID, err)
		}
		c.publish("a", "x")
		time.Sleep(time.Second)
		wantStrings(t, "requests", c.network.bodies("a.example"), []string{"x"})
	})
}

func TestASpecIsStoredInItsPlainForm(t *testing.T) {
	testCluster(t, 1, Options{}, func(t *testing.T, c *cluster) {
		w := c.create(protocol.WebhookSpec{Verify: new(true), MaxAge: "7d"})
		if s := c.catalog.Current().Webhook(w.ID).Spec; s.Verify != nil || s.MaxAge != "168h0m0s" {
			t.Errorf("stored %+v, want no verify and a Go duration", s)
		}
	})
}
