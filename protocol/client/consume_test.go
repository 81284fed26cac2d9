package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/sleep"
	"github.com/pushd/pushd/protocol/wire"
)

// fakeConsumer hands out the events of a channel with leases of 3 s. An event's payload is its receipt.
type fakeConsumer struct {
	events chan string
	gaps   []protocol.Gap                             // told by the first pull
	result func(action, receipt string) protocol.Code // "" succeeds; nil means that all do

	mu      sync.Mutex
	settled []string // "ack a", in order
	batches int
	limits  []int
}

func newFakeConsumer(events ...string) *fakeConsumer {
	f := &fakeConsumer{events: make(chan string, 1000)}
	for _, e := range events {
		f.events <- e
	}
	return f
}

func (f *fakeConsumer) serve(w http.ResponseWriter, r *http.Request) {
	var body struct {
		protocol.SettleRequest
		Limit int
		Wait  string
	}
	_ = json.NewDecoder(r.Body).Decode(&body)
	action := path.Base(r.URL.Path)
	if action == "pull" {
		wait, _ := time.ParseDuration(body.Wait)
		_ = json.NewEncoder(w).Encode(f.pull(r.Context(), body.Limit, wait))
		return
	}
	if body.Dead {
		action = "dead"
	} else if body.Release {
		action = "release"
	}
	sleep.For(r.Context(), 10*time.Millisecond) // an abandoned request must not outlive the test
	f.mu.Lock()
	f.batches++
	results := make([]wire.SettleResult, len(body.Receipts))
	for i, receipt := range body.Receipts {
		f.settled = append(f.settled, action+" "+receipt)
		if f.result == nil {
			continue
		}
		if code := f.result(action, receipt); code != "" {
			results[i].Error = &wire.Problem{Code: code}
		}
	}
	f.mu.Unlock()
	_ = json.NewEncoder(w).Encode(wire.Settled{Results: results})
}

func (f *fakeConsumer) pull(ctx context.Context, limit int, wait time.Duration) (p wire.Pulled) {
	f.mu.Lock()
	f.limits = append(f.limits, limit)
	p.Gaps, f.gaps = f.gaps, nil
	f.mu.Unlock()
	for late := time.After(wait + time.Millisecond); len(p.Events) == 0 || len(p.Events) < limit && len(f.events) > 0; {
		select {
		case e := <-f.events:
			p.Events = append(p.Events, wire.LeasedEnvelope{Envelope: wire.Envelope{Topic: "a", DataBase64: []byte(e)}, Receipt: e, Attempt: 1, LeaseMS: 3000})
		case <-late:
			return p
		case <-ctx.Done():
			return p
		}
	}
	return p
}

func (f *fakeConsumer) want(t *testing.T, want ...string) {
	t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	if !slices.Equal(f.settled, want) {
		t.Errorf("got %q, want %q", f.settled, want)
	}
}

// consumeFor runs a worker that is stopped after d, and returns what it has reported.
func consumeFor(t *testing.T, c *Client, d time.Duration, concurrency int, h Handler) (reported string, err error) {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	err = c.Consume(ctx, "jobs", h, ConsumeOptions{
		Concurrency: concurrency,
		OnError:     func(err error) { reported += err.Error() + "\n" },
		OnGap:       func(g protocol.Gap) { reported += "gap in " + g.Topic + "\n" },
	})
	return reported, err
}

func takes(d time.Duration) Handler {
	return func(ctx context.Context, _ LeasedEvent) error {
		sleep.For(ctx, d)
		return context.Cause(ctx)
	}
}

func TestAHandlersResultSettlesItsEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeConsumer("good", "bad", "panics", "poison", "later")
		f.gaps = []protocol.Gap{{Topic: "old"}}
		reported, err := consumeFor(t, inBubble(t, Options{}, f.serve), time.Second, 0, func(_ context.Context, d LeasedEvent) error {
			if string(d.Data) == "panics" {
				panic("boom")
			}
			return map[string]error{"bad": errors.New("no luck"), "poison": fmt.Errorf("%w: junk", ErrDeadLetter), "later": ErrRelease}[string(d.Data)]
		})
		f.want(t, "ack good", "nack bad", "nack panics", "dead poison", "release later")
		for _, want := range []string{"gap in old", "no luck", "panic: boom", "junk"} {
			if err != nil || !strings.Contains(reported, want) {
				t.Errorf("got %v and the reports %q, want nil and %q", err, reported, want)
			}
		}
	})
}

func TestAWorkerPullsOnlyForFreeHandlersAndBatchesResults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeConsumer(slices.Repeat([]string{"e"}, 400)...)
		_, err := consumeFor(t, inBubble(t, Options{}, f.serve), 400*time.Millisecond, 150, takes(500*time.Millisecond))
		f.want(t, slices.Repeat([]string{"ack e"}, 150)...)
		if err != nil || !slices.Equal(f.limits, []int{100, 50}) || f.batches > 3 {
			t.Errorf("got %v, pulls of %v and %d requests with receipts; want 100 and 50, and at most 3", err, f.limits, f.batches)
		}
	})
}

func TestAStoppingWorkerExtendsAndFinishesWhatRunsAndReleasesTheRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeConsumer("long")
		time.AfterFunc(500*time.Millisecond+pullGrace/2, func() { f.events <- "late" })
		reported, err := consumeFor(t, inBubble(t, Options{}, f.serve), 500*time.Millisecond, 2, takes(4500*time.Millisecond))
		f.want(t, "release late", "extend long", "extend long", "extend long", "extend long", "ack long")
		if err != nil || reported != "" {
			t.Errorf("got %v and the reports %q, want neither", err, reported)
		}
	})
}

func TestALostLeaseCancelsItsHandler(t *testing.T) {
	for code, after := range map[protocol.Code]time.Duration{protocol.LeaseLost: time.Second, protocol.NoLeader: 3 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeConsumer("e")
			f.result = func(string, string) protocol.Code { return code }
			var took time.Duration
			reported, _ := consumeFor(t, inBubble(t, Options{}, f.serve), 10*time.Second, 1, func(ctx context.Context, d LeasedEvent) error {
				defer func(began time.Time) { took = time.Since(began) }(time.Now())
				return takes(time.Hour)(ctx, d)
			})
			if took.Truncate(time.Second) != after || !strings.Contains(reported, "lease_lost") || slices.Contains(f.settled, "nack e") {
				t.Errorf("%s: got a cancellation after %v, the reports %q and %q; want lease_lost after %v and no nack", code, took, reported, f.settled, after)
			}
		})
	}
}

func TestAWorkerRetriesTemporaryFailuresElsewhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeConsumer("e")
		f.result = func(string, string) protocol.Code {
			return map[bool]protocol.Code{true: protocol.NoLeader}[len(f.settled) == 1]
		}
		draining := func(w http.ResponseWriter, _ *http.Request) { refuse(w, protocol.ShuttingDown) }
		if _, err := consumeFor(t, inBubble(t, Options{}, nil, hang, draining, f.serve), 10*time.Second, 1, takes(0)); err != nil {
			t.Error(err)
		}
		f.want(t, "ack e", "ack e")
	})
}

func TestAPermanentErrorEndsAWorkerAfterItsHandlers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeConsumer("e")
		pulls := make(chan int, 3)
		c := inBubble(t, Options{}, func(w http.ResponseWriter, r *http.Request) {
			if path.Base(r.URL.Path) != "pull" {
				f.serve(w, r)
				return
			}
			switch pulls <- 1; len(pulls) {
			case 1:
				f.serve(w, r)
			case 2:
				http.NotFound(w, r) // a proxy that is being reconfigured
			default:
				refuse(w, protocol.Forbidden)
			}
		})
		if _, err := consumeFor(t, c, time.Hour, 2, takes(900*time.Millisecond)); protocol.CodeOf(err) != protocol.Forbidden {
			t.Errorf("got %v, want forbidden", err)
		}
		f.want(t, "ack e")
	})
}

func TestAStoppingWorkerReturnsAResultThatItCouldNotStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeConsumer("e")
		f.result = func(string, string) protocol.Code { return protocol.NoLeader }
		if _, err := consumeFor(t, inBubble(t, Options{}, f.serve), time.Second, 1, takes(0)); err == nil {
			t.Error("got nil, want the failure of the acknowledgement")
		}
	})
}

func TestAPullMayWaitLongerThanTheTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeConsumer()
		time.AfterFunc(50*time.Second, func() { f.events <- "e" })
		c := inBubble(t, Options{}, f.serve)
		pulled, err := c.Pull(t.Context(), "jobs", PullOptions{Wait: 55 * time.Second})
		if err != nil || len(pulled.Events) != 1 || pulled.Events[0].Lease != 3*time.Second || len(f.limits) != 1 {
			t.Fatalf("got %+v, %v after %d requests, want one event after one", pulled, err, len(f.limits))
		}
		f.result = func(_, receipt string) protocol.Code {
			return map[string]protocol.Code{"x": protocol.BadReceipt}[receipt]
		}
		results, err := c.Ack(t.Context(), "jobs", []string{pulled.Events[0].Receipt, "x"})
		if err != nil || results[0] != nil || protocol.CodeOf(results[1]) != protocol.BadReceipt {
			t.Errorf("got %v, %v, want success and bad_receipt", results, err)
		}
	})
}

func TestNackAndExtendSendTheirOptions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got []string
		c := inBubble(t, Options{}, func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			got = append(got, r.URL.Path+" "+string(body))
			_, _ = io.WriteString(w, `{"results":[{}]}`)
		})
		_, nackErr := c.Nack(t.Context(), "jobs", []string{"r"}, NackOptions{Delay: time.Minute})
		_, extendErr := c.Extend(t.Context(), "jobs", []string{"r"}, time.Hour)
		want := []string{`/v1/consumers/jobs/nack {"receipts":["r"],"delay":"1m0s"}`, `/v1/consumers/jobs/extend {"receipts":["r"],"lease":"1h0m0s"}`}
		if err := errors.Join(nackErr, extendErr); err != nil || !slices.Equal(got, want) {
			t.Errorf("got %q, %v, want %q", got, err, want)
		}
		if _, err := c.Ack(t.Context(), "jobs", []string{"r", "s"}); err == nil {
			t.Error("got nil for one result to two receipts, want an error")
		}
	})
}

func TestAWorkerWaitsForAServerWithoutAQuorumAndSaysWhyItGotNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := inBubble(t, Options{ConnectTimeout: 3 * time.Second}, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/livez" {
				time.Sleep(5 * time.Second) // as a node does that waits for a leader
				w.Header().Set("Content-Type", "application/problem+json")
				w.WriteHeader(http.StatusServiceUnavailable)
				_, _ = io.WriteString(w, `{"code":"no_leader","status":503}`)
			}
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		err := c.Consume(ctx, "jobs", func(context.Context, LeasedEvent) error { return nil }, ConsumeOptions{OnError: func(error) {}})
		if ctx.Err() == nil || protocol.CodeOf(err) != protocol.NoLeader {
			t.Errorf("got %v with the context at %v, want no_leader after the deadline", err, ctx.Err())
		}
		time.Sleep(5 * time.Second)
	})
}
