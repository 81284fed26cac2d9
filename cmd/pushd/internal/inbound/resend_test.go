package inbound

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// topic remembers every id, and retains the events after the first removed.
type topic struct {
	api.Publisher
	events  []protocol.Event
	removed uint64
	refusal error
}

func (t *topic) PublishBatch(_ context.Context, list []protocol.Publish) []broker.Result {
	e := list[0].Event
	i := slices.IndexFunc(t.events, func(old protocol.Event) bool { return wire.Identity(&old) == wire.Identity(&e) })
	switch {
	case i >= 0:
		return []broker.Result{{Published: protocol.Published{ID: e.ID, Offset: uint64(i + 1), Duplicate: true}}}
	case t.refusal != nil:
		return []broker.Result{{Err: t.refusal}}
	}
	t.events = append(t.events, e)
	return []broker.Result{{Published: protocol.Published{ID: e.ID, Offset: uint64(len(t.events))}}}
}

func (t *topic) describe(context.Context, string) (protocol.TopicInfo, error) {
	return protocol.TopicInfo{FirstOffset: t.removed + 1}, nil
}

func (t *topic) deliver(f *fixture) (status int, body string) {
	f.Topic, f.publishing = t.describe, &api.Publishing{Broker: t, EventBytes: 1000, Published: new(atomic.Uint64)}
	w := f.post("token", "{}", "Authorization: Bearer "+newSecret+"\nX-Id: 7")
	return w.Code, strings.TrimSpace(w.Body.String())
}

func TestAResendOfARemovedEventIsStoredOnce(t *testing.T) {
	f, to := newFixture(t, newSecret), &topic{}
	for copies := 1; copies <= maxResends+3; copies++ {
		if _, got := to.deliver(f); got != `{"duplicate":false,"id":"token/7"}` || len(to.events) != copies {
			t.Fatalf("copy %d: got %s and %d events", copies, got, len(to.events))
		}
		if err := wire.CheckEvent(&to.events[copies-1], 1000); err != nil {
			t.Fatal(err)
		}
		if copies <= maxResends+1 {
			if _, got := to.deliver(f); got != `{"duplicate":true,"id":"token/7"}` || len(to.events) != copies {
				t.Fatalf("a retry of copy %d: got %s and %d events", copies, got, len(to.events))
			}
		}
		to.removed++
	}
}

func TestAFullTopicAsksTheProviderToRetry(t *testing.T) {
	to := &topic{refusal: protocol.BacklogFull.Errorf("full")}
	if status, body := to.deliver(newFixture(t, newSecret)); status != http.StatusServiceUnavailable || !strings.Contains(body, "backlog_full") {
		t.Errorf("got %d %s, want 503 with the cause", status, body)
	}
}
