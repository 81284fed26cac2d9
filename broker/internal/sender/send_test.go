package sender

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker/internal/signing"
	"github.com/pushd/pushd/protocol"
)

// endpoint is a transport that serves its requests itself, and remembers them.
type endpoint struct {
	serve    http.HandlerFunc // nil: it returns 200
	requests []*http.Request
}

func (e *endpoint) RoundTrip(r *http.Request) (*http.Response, error) {
	e.requests = append(e.requests, r)
	w := httptest.NewRecorder()
	if e.serve != nil {
		e.serve(w, r)
	}
	return w.Result(), r.Context().Err()
}

func sendTo(t *testing.T, e *endpoint) (*Sender, *Destination) {
	return New(Options{Transport: e, Now: time.Now}), testTarget(t, signing.Generate(signing.Secret{}))
}

func testEvent() *protocol.Event {
	return &protocol.Event{Topic: "a", Offset: 7, Epoch: 1, ID: "id", Data: []byte("text")}
}

func TestAnAttemptIsDescribedInItsHeaders(t *testing.T) {
	event := testEvent()
	gap := &protocol.Gap{Topic: "a", From: 2, To: 6, Reason: protocol.GapExpired, FromUnknown: true}
	names := []string{"Webhook-Id", "Pushd-Attempt", "Pushd-Replay", "Pushd-Gap", "Pushd-Gap-From-Unknown"}
	for _, c := range []struct {
		attempt Attempt
		want    []string
	}{
		{Attempt{Event: event, Number: 1}, []string{MessageID(event), "1", "", "", ""}},
		{Attempt{Event: event, ID: "msg_1", Number: 3, Replay: true, Gap: gap}, []string{"msg_1", "3", "1", "2-6; reason=expired", "true"}},
	} {
		e := &endpoint{}
		s, to := sendTo(t, e)
		r := s.Deliver(t.Context(), to, c.attempt)
		if r.Verdict != Delivered || (r.Gap == *gap) != (c.attempt.Gap != nil) {
			t.Errorf("attempt %d: got %+v, want it delivered with its gap", c.attempt.Number, r)
		}
		for i, name := range names {
			if got := e.requests[0].Header.Get(name); got != c.want[i] {
				t.Errorf("attempt %d: got %s %q, want %q", c.attempt.Number, name, got, c.want[i])
			}
		}
	}
}

func TestATimeoutIsTheEndpointsFailureAndACancellationIsNot(t *testing.T) {
	for patience, want := range map[time.Duration]Verdict{Timeout / 2: Canceled, 2 * Timeout: Failed} {
		synctest.Test(t, func(t *testing.T) {
			s, to := sendTo(t, &endpoint{serve: func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }})
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			if r := s.Deliver(ctx, to, Attempt{Event: testEvent()}); r.Verdict != want || r.Took != min(patience, Timeout) {
				t.Errorf("with a context of %v: got %+v, want verdict %d after %v", patience, r, want, min(patience, Timeout))
			}
		})
	}
}

func TestNothingIsSentForAnEventThatAFormatDoesNotEncode(t *testing.T) {
	for failure, want := range map[error]Verdict{nil: Filtered, io.ErrUnexpectedEOF: Failed} {
		e := &endpoint{}
		s, to := sendTo(t, e)
		s.options.Formats = Formats{"custom": {Encode: func([]string, *protocol.Event) ([]byte, http.Header, error) { return nil, nil, failure }}}
		to.hook.Spec.Format = "custom"
		if r := s.Deliver(t.Context(), to, Attempt{Event: testEvent()}); r.Verdict != want || len(e.requests) > 0 {
			t.Errorf("with the error %v: got %+v after %d requests, want verdict %d without one", failure, r, len(e.requests), want)
		}
	}
}

func TestAHandshakeChallengesAnEndpointUntilItIgnoresThat(t *testing.T) {
	const options, post = http.MethodOptions, http.MethodPost
	for name, c := range map[string]struct {
		serve   http.HandlerFunc
		agrees  bool
		methods []string // of two runs
	}{
		"allows the origin": {func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("WebHook-Allowed-Origin", origin) }, true, []string{options, options}},
		"echoes": {func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.WriteString(w, r.Header.Get("Webhook-Challenge"))
		}, true, []string{options, post, options, post}},
		"fails":   {func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) }, false, []string{options, post, options, post}},
		"ignores": {nil, false, []string{options, post, options}},
	} {
		e, reported := &endpoint{serve: c.serve}, 0
		s, to := sendTo(t, e)
		h := s.NewHandshake(to, func(*Result) { reported++ })
		for range 2 {
			if got := h.Run(t.Context()); (got.Reason == "") != c.agrees {
				t.Errorf("%s: got the reason %q, want agreement = %v", name, got.Reason, c.agrees)
			}
		}
		var methods []string
		for _, r := range e.requests {
			methods = append(methods, r.Method)
		}
		if !slices.Equal(methods, c.methods) || reported != len(methods) {
			t.Errorf("%s: got %v with %d results, want %v with one each", name, methods, reported, c.methods)
		}
	}
}

func TestAnAttemptReportsItsConnectionBeforeTheResponse(t *testing.T) {
	connected := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		select {
		case <-connected:
		case <-r.Context().Done():
		}
	}))
	defer server.Close()
	s, to := New(Options{AllowPrivate: true, Now: time.Now}), testTarget(t, signing.Generate(signing.Secret{}))
	defer s.Close()
	to.URL.Scheme, to.URL.Host, _ = strings.Cut(server.URL, "://")
	if r := s.Deliver(t.Context(), to, Attempt{Event: &protocol.Event{Topic: "a"}, Connected: func() { close(connected) }}); r.Verdict != Delivered {
		t.Errorf("got %+v, want it delivered", r)
	}
}
