package inbound

import (
	"context"
	"fmt"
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

func TestAResendKeepsHeadersThatLeaveNoRoomForItsSource(t *testing.T) {
	var many []protocol.Header
	for i := range protocol.MaxHeaders {
		many = append(many, protocol.Header{Name: fmt.Sprintf("x-%02d", i), Value: "v"})
	}
	large := []protocol.Header{{Name: "x", Value: strings.Repeat("v", protocol.MaxHeaderBytes-1)}}
	for name, e := range map[string]protocol.Event{
		"many":      {Topic: "in", ID: "shop/7", Headers: many},
		"large":     {Topic: "in", ID: "shop/7", Headers: large},
		"a long id": {Topic: "in", ID: "shop/" + strings.Repeat("7", protocol.MaxLabelBytes-len("shop/")), Headers: many},
	} {
		to := &topic{}
		s := &Service{Topic: to.describe}
		for copies := 1; copies <= 3; copies++ {
			for _, duplicate := range []bool{false, true} {
				if got, err := s.store(t.Context(), to, &Source{Name: "shop", Topic: "in"}, e); err != nil || got.Duplicate != duplicate || len(to.events) != copies {
					t.Fatalf("%s, copy %d: got %+v, %v and %d events", name, copies, got, err, len(to.events))
				}
			}
			stored := &to.events[copies-1]
			if err := wire.CheckEvent(stored, 1000); err != nil || !slices.Equal(stored.Headers, e.Headers) {
				t.Errorf("%s, copy %d: got other headers or an invalid event: %v", name, copies, err)
			}
			to.removed++
		}
	}
}

func TestAFullTopicAsksTheProviderToRetry(t *testing.T) {
	to := &topic{refusal: protocol.BacklogFull.Errorf("full")}
	if status, body := to.deliver(newFixture(t, newSecret)); status != http.StatusServiceUnavailable || !strings.Contains(body, "backlog_full") {
		t.Errorf("got %d %s, want 503 with the cause", status, body)
	}
}
