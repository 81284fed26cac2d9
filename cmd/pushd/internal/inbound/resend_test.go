package inbound

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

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

	unreadable bool
}

func (t *topic) PublishBatch(_ context.Context, list []protocol.Publish) []broker.Result {
	e := list[0].Event
	i := slices.IndexFunc(t.events, func(old protocol.Event) bool { return wire.Identity(&old) == wire.Identity(&e) })
	switch {
	case i >= 0:
		return []broker.Result{{Published: protocol.Published{ID: e.ID, Offset: uint64(i + 1), Duplicate: true}}}
	case t.refusal != nil:
		return []broker.Result{{Err: t.refusal}}
	case list[0].IfMatch != nil && *list[0].IfMatch != uint64(len(t.events)):
		return []broker.Result{{Err: protocol.OffsetMismatch.Errorf("another offset")}}
	}
	t.events = append(t.events, e)
	return []broker.Result{{Published: protocol.Published{ID: e.ID, Offset: uint64(len(t.events))}}}
}

func (t *topic) describe(context.Context, string) (protocol.TopicInfo, error) {
	return protocol.TopicInfo{FirstOffset: t.removed + 1}, nil
}

func (t *topic) eventAt(_ context.Context, _ string, offset uint64) (*broker.Record, error) {
	if offset <= t.removed || t.unreadable {
		return nil, protocol.BadRequest.Errorf("not available")
	}
	return &broker.Record{Event: t.events[offset-1]}, nil
}

func (t *topic) connect(f *fixture) {
	f.Topic, f.EventAt = t.describe, t.eventAt
	f.publishing = &api.Publishing{Broker: t, EventBytes: 1000, Published: new(atomic.Uint64)}
}

func (t *topic) deliver(f *fixture) (status int, body string) { return t.deliverBody(f, "{}") }

func (t *topic) deliverBody(f *fixture, sent string) (status int, body string) {
	t.connect(f)
	w := f.post("token", sent, "Authorization: Bearer "+newSecret+"\nX-Id: 7")
	return w.Code, strings.TrimSpace(w.Body.String())
}

func (t *topic) wantDelivery(test *testing.T, f *fixture, sent string, duplicate bool) {
	test.Helper()
	if _, got := t.deliverBody(f, sent); !strings.HasPrefix(got, fmt.Sprintf(`{"duplicate":%v,`, duplicate)) {
		test.Errorf("%s: got %s, want duplicate to be %v", sent, got, duplicate)
	}
}

func TestEachBodyWithARepeatedIDIsStoredOnce(t *testing.T) {
	f, to := newFixture(t, newSecret), &topic{}
	for _, duplicate := range []bool{false, true} {
		for _, body := range []string{"one", "two", "three"} {
			to.wantDelivery(t, f, body, duplicate)
		}
	}
	ids := map[string]bool{}
	for _, e := range to.events {
		ids[e.ID] = true
	}
	if len(to.events) != 3 || len(ids) != 3 || to.events[0].ID != "token/7" {
		t.Errorf("got %d events with the ids %v, want three, the first with token/7", len(to.events), ids)
	}
}

func TestASecondBodyKeepsItsIDAfterTheFirstIsRemoved(t *testing.T) {
	f, to := newFixture(t, newSecret), &topic{}
	to.wantDelivery(t, f, "one", false)
	to.wantDelivery(t, f, "two", false)
	to.removed = 1
	to.wantDelivery(t, f, "two", true)
	to.removed = 2
	to.wantDelivery(t, f, "two", false)
	to.wantDelivery(t, f, "one", false)
	if len(to.events) != 4 || to.events[2].ID != to.events[1].ID || to.events[3].ID != "token/7" {
		t.Errorf("got %+v, want each resend with the id of its original", to.events)
	}
}

func TestASignedIDDecidesAlone(t *testing.T) {
	f, to := newFixture(t, newSecret), &topic{}
	to.connect(f)
	for _, body := range []string{`{"id":"evt_1","pending_webhooks":2}`, `{"id":"evt_1","pending_webhooks":1}`} {
		mac, now := hmac.New(sha256.New, []byte(newSecret)), time.Now().Unix()
		_, _ = fmt.Fprintf(mac, "%d.%s", now, body)
		w := f.post("stripe", body, fmt.Sprintf("Stripe-Signature: t=%d,v1=%x", now, mac.Sum(nil)))
		if w.Code != http.StatusOK || len(to.events) != 1 {
			t.Errorf("%s: got %d %s and %d events, want one", body, w.Code, w.Body, len(to.events))
		}
	}
}

func TestAnErasedEventStopsItsRetriesButNotAllLaterEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, to := newFixture(t, newSecret), &topic{}
		to.wantDelivery(t, f, "one", false)
		to.events[0] = protocol.Event{ID: "token/7", Type: protocol.ErasedType, Data: []byte("{}"), Time: time.Now().UnixNano()}
		time.Sleep(erasedRetries - time.Second)
		to.wantDelivery(t, f, "one", true)
		time.Sleep(time.Second)
		to.wantDelivery(t, f, "two", false)
		to.wantDelivery(t, f, "two", true)
	})
}

func TestADeliveryThatCannotBeComparedIsRetried(t *testing.T) {
	f, to := newFixture(t, newSecret), &topic{unreadable: true}
	to.wantDelivery(t, f, "one", false)
	if status, body := to.deliverBody(f, "two"); status != http.StatusServiceUnavailable {
		t.Errorf("got %d %s, want 503", status, body)
	}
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
		s := &Service{Topic: to.describe, EventAt: to.eventAt}
		for copies := 1; copies <= 3; copies++ {
			for _, duplicate := range []bool{false, true} {
				if got, err := s.store(t.Context(), to, &Source{Name: "shop", Topic: "in"}, e, false); err != nil || got.Duplicate != duplicate || len(to.events) != copies {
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
