package edge

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/protocol"
)

const eventsOfA = "/v1/topics/a/events"

// wantLocalOnly checks that every method and transport refuses a request with these headers, and names the remedy.
func (s *site) wantLocalOnly(cursor string, headers ...string) {
	s.t.Helper()
	var answers []answer
	for range 3 { // the later ones could take shortcuts
		answers = append(answers, s.do(http.MethodPost, eventsOfA, "x", headers...), s.get(followA+"&after="+cursor, headers...))
	}
	answers = append(answers,
		s.get(eventsOfA+"?wait=1s", headers...),
		s.get(eventsOfA, slices.Concat(headers, []string{"Accept", "text/event-stream"})...),
		s.do(http.MethodPost, "/v1/events", `[{"topic":"a","data":1}]`, headers...),
		s.do(http.MethodDelete, "/v1/topics/a", "", headers...),
		s.do(http.MethodOptions, eventsOfA, "", headers...),
		s.do(http.MethodPut, eventsOfA, "", headers...),
	)
	for _, a := range answers {
		if a.wantProblem(protocol.OriginNotAllowed); !strings.Contains(a.Body, "--auth-keys-file, or pass --insecure-no-auth") {
			s.t.Errorf("%s with %q: got %s, want the remedy", a.what, headers, a.Body)
		}
	}
	s.do(http.MethodHead, eventsOfA, "", headers...).want(http.StatusForbidden)
	s.do(http.MethodHead, "/v1/topics/a", "", headers...).want(http.StatusForbidden)
	s.get("/livez", headers...).want(http.StatusOK)
}

// wantServed checks that a request with these headers can publish and read.
func (s *site) wantServed(headers ...string) (cursor string) {
	s.t.Helper()
	for range 3 {
		s.do(http.MethodPost, eventsOfA, "x", headers...).want(http.StatusCreated)
	}
	return s.get(followA, headers...).want(http.StatusOK).page().Cursor
}

func TestWithoutKeysOnlyTheOwnHostIsServed(t *testing.T) {
	log := make(logLines, 16)
	s := newSite(t, func(o *Options) {
		o.Origins, o.Log = []string{"http://pushd.test:8080"}, slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	})
	open := newSite(t, func(o *Options) { o.AnyHost = true })
	cursor := s.wantServed("X-Forwarded-For", "127.0.0.1")
	for _, host := range []string{"localhost:7340", "app.localhost", "[::1]:7340", "192.0.2.1", "pushd", "host.docker.internal:7340", "pushd.test:8080"} {
		s.wantServed("Host", host)
	}
	for _, headers := range [][]string{
		{"Host", "evil.example"},
		{"Host", "127.0.0.1.evil.example:7340"},
		{"Host", "pushd.test"},
		{"Host", "evil.example", "Origin", "http://evil.example"},
		{"Host", "pushd.test:8080", "X-Forwarded-For", "192.0.2.1"},
		{"X-Real-IP", "192.0.2.1"},
		{"Forwarded", "for=192.0.2.1"},
	} {
		s.wantLocalOnly(cursor, headers...)
		s.get(followA, slices.Concat(headers, webSocketHeaders)...).wantProblem(protocol.OriginNotAllowed)
		open.wantServed(headers...)
	}
	if len(log) != 1 {
		t.Errorf("got %d warnings, want 1", len(log))
	}
}

// behindProxy makes the site's requests go to the second listener, after a PROXY header that names client.
func (h *twoListeners) behindProxy(client string, http2 bool) *site {
	transport := &http.Transport{Protocols: new(http.Protocols), DialContext: func(context.Context, string, string) (net.Conn, error) {
		return h.connect("PROXY TCP4 " + client + " 127.0.0.1 4711 80\r\n").conn, nil
	}}
	transport.Protocols.SetHTTP1(!http2)
	transport.Protocols.SetUnencryptedHTTP2(http2)
	h.transport = transport
	return h.site
}

func TestWithoutKeysAProxysClientsAreServedOnlyIfTheyAreLocal(t *testing.T) {
	for _, c := range []struct{ http2, fallback bool }{{false, false}, {true, false}, {true, true}} {
		h := addListener(t, newSite(t, trusting("127.0.0.0/8", 0), func(o *Options) { o.loops, o.AnyHost, o.HTTP2Fallback = 1, false, c.fallback }), false, true)
		cursor := h.behindProxy("127.0.0.1", c.http2).wantServed()
		h.wantLocalOnly(cursor, "X-Forwarded-For", "192.0.2.1")
		h.wantLocalOnly(cursor, "Host", "evil.example")
		h.behindProxy("192.0.2.1", c.http2).wantLocalOnly(cursor)
		h.connect(proxied).ask(upgradeTo(followA), http.StatusForbidden)
	}
}
