package edge

import (
	"cmp"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/edge/auth"
	"github.com/pushd/pushd/edge/internal/edgetest"
	"github.com/pushd/pushd/protocol"
)

const (
	uploadPath  = "/v1/topics/news/events"
	uploadBytes = 60 << 10 // just below the largest event of a site
	uploadParts = 6        // of a slow body, one per second
)

// engine is a way in which a node serves requests.
type engine struct {
	name            string
	http2, fallback bool
}

var engines = []engine{{name: "HTTP1"}, {name: "HTTP2", http2: true}, {name: "fallback", http2: true, fallback: true}}

// newSite serves with authentication, in fake time.
func (e engine) newSite(t *testing.T) *site {
	return newSiteWith(t, func(t testing.TB, s *Server) *site {
		l := newPipes()
		serveListener(t, s, l, ListenerOptions{})
		transport := &http.Transport{DialContext: l.dial, Protocols: new(http.Protocols), ExpectContinueTimeout: time.Hour}
		transport.Protocols.SetHTTP1(!e.http2)
		transport.Protocols.SetUnencryptedHTTP2(e.http2)
		t.Cleanup(transport.CloseIdleConnections)
		return &site{Server: s, t: t, url: "http://localhost", transport: transport}
	}, withPublicUploads, func(o *Options) {
		o.Auth, o.HTTP2Fallback = openTestAuth(t, auth.Options{}, testSecret, ""), e.fallback
		o.Limits.EventBytes = 64 << 10
	})
}

// upload is the head of a request with a body.
type upload struct {
	name         string
	method, path string // by default, a publish
	header       []string
	bytes        int           // by default uploadBytes
	want         protocol.Code // "" if it is accepted
}

// refusedUploads has each check that a head alone can fail.
func refusedUploads(t *testing.T) []upload {
	allowed := bearer(token(t, ann(mayAll)))
	with := func(header ...string) []string { return slices.Concat(allowed, header) }
	return []upload{
		{name: "no credential", want: protocol.Unauthorized},
		{name: "an unknown key", header: bearer("nobody's key"), want: protocol.BadToken},
		{name: "an expired token", header: bearer(token(t, jwt.MapClaims{"sub": "ann", "exp": in(-3600), "cap": mayAll})), want: protocol.TokenExpired},
		{name: "no permission for the topic", header: bearer(token(t, ann(map[string][]string{"other": {"pub"}}))), want: protocol.Forbidden},
		{name: "no permission for the route", method: http.MethodPut, path: "/v1/policies/news", header: allowed, want: protocol.Forbidden},
		{name: "a foreign origin", header: with("Origin", "https://other.example"), want: protocol.OriginNotAllowed},
		{name: "no route", path: "/v1/nothing", header: allowed, want: protocol.NoSuchRoute},
		{name: "a wrong method", method: http.MethodPatch, header: allowed, want: protocol.MethodNotAllowed},
		{name: "a bad topic", path: "/v1/topics/a..b/events", header: allowed, want: protocol.BadTopic},
		{name: "a bad option", path: uploadPath + "?delay=soon", header: allowed, want: protocol.BadRequest},
		{name: "too large an event", header: allowed, bytes: 120 << 10, want: protocol.PayloadTooLarge},
		{name: "too large for a public route", path: "/in/anybody", bytes: 120 << 10, want: protocol.PayloadTooLarge},
		{name: "a batch without a credential", path: eventsPath, want: protocol.Unauthorized},
	}
}

// pace is how a body arrives.
type pace string

const (
	completeBody pace = "complete"
	slowBody     pace = "slow"
	absentBody   pace = "absent"
	awaitingBody pace = "awaiting a 100"
)

// write sends a body until the client gives it up.
func (p pace) write(out *io.PipeWriter, bytes int) {
	switch p {
	case absentBody:
		return
	case slowBody:
		for range uploadParts {
			time.Sleep(time.Second)
			_, _ = out.Write(make([]byte, bytes/uploadParts))
		}
	default:
		_, _ = out.Write(make([]byte, bytes))
	}
	_ = out.Close()
}

// uploadResult is what the client of an upload has seen.
type uploadResult struct {
	answer
	took      time.Duration
	continued bool // by a 100
}

func (s *site) send(u upload, p pace) uploadResult {
	s.t.Helper()
	var continued atomic.Bool
	ctx := httptrace.WithClientTrace(s.t.Context(), &httptrace.ClientTrace{Got100Continue: func() { continued.Store(true) }})
	in, out := io.Pipe()
	r, err := http.NewRequestWithContext(ctx, cmp.Or(u.method, http.MethodPost), s.url+cmp.Or(u.path, uploadPath), in)
	if err != nil {
		s.t.Fatal(err)
	}
	for field := range slices.Chunk(u.header, 2) {
		r.Header.Set(field[0], field[1])
	}
	if p == awaitingBody {
		r.Header.Set("Expect", "100-continue")
	}
	r.ContentLength = int64(cmp.Or(u.bytes, uploadBytes))
	written, began := make(chan struct{}), time.Now()
	go func() {
		defer close(written)
		p.write(out, int(r.ContentLength))
	}()
	defer func() {
		_ = in.Close()
		<-written
	}()
	response, err := s.transport.RoundTrip(r)
	if err != nil {
		s.t.Fatalf("%s, %s body: %v", u.name, p, err)
	}
	took := time.Since(began)
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body) // the caller checks it
	got := answer{t: s.t, what: u.name + ", " + string(p) + " body", Status: response.StatusCode, Header: response.Header, Body: string(body)}
	return uploadResult{got, took, continued.Load()}
}

func onEachEngine(t *testing.T, test func(*testing.T, engine, *site)) {
	for _, e := range engines {
		t.Run(e.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, e, e.newSite(t)) })
		})
	}
}

// net/http resets a stream whose handler has returned, and some clients then lose the response. So only the fallback
// reads a refused body first, for a limited time.
func TestEveryRefusalOfAnUploadIsTheSameOnEachEngineAndPrecedesTheBody(t *testing.T) {
	onEachEngine(t, func(t *testing.T, e engine, s *site) {
		for _, u := range refusedUploads(t) {
			for _, p := range []pace{completeBody, slowBody, absentBody, awaitingBody} {
				got := s.send(u, p)
				got.wantProblem(u.want)
				if e.fallback && got.took <= api.DiscardTimeout {
					continue
				}
				if got.took > 0 || got.continued {
					t.Errorf("%s: got the response after %v, and a 100 before it: %v; want it at once", got.what, got.took, got.continued)
				}
			}
		}
	})
}

func TestAProgramsOwnHTTP2ServerReadsARefusedBodyFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, body := engine{http2: true}.newSite(t), strings.NewReader("event")
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, uploadPath, body)
		r.ProtoMajor = 2
		s.ServeHTTP(w, r)
		if w.Code != http.StatusUnauthorized || body.Len() > 0 {
			t.Errorf("got status %d with %d bytes unread, want 401 and none", w.Code, body.Len())
		}
	})
}

func TestAnAcceptedUploadIsAwaitedOnEachEngine(t *testing.T) {
	onEachEngine(t, func(t *testing.T, _ engine, s *site) {
		u := upload{name: "a publish", header: bearer(token(t, ann(mayAll)))}
		for _, p := range []pace{completeBody, slowBody, awaitingBody} {
			got := s.send(u, p)
			got.want(http.StatusCreated)
			if got.continued != (p == awaitingBody) {
				t.Errorf("%s: got a 100: %v", got.what, got.continued)
			}
		}
	})
}

func TestUnfinishedUploadsWithoutACredentialHoldNoMemory(t *testing.T) {
	const requests, mostPerRequest = 125, 2 << 10
	synctest.Test(t, func(t *testing.T) {
		s := engine{http2: true}.newSite(t)
		conn, _ := s.transport.(*http.Transport).DialContext(t.Context(), "", "")
		defer conn.Close()
		client := &observer{conn: conn, seen: map[uint32]outcome{}}
		go client.read()
		frames := edgetest.NewFrames()
		for i := range uint32(requests) {
			frames.Post(2*i+1, uploadPath, "content-length", "50000")
		}
		client.exchange(frames.Take())
		time.Sleep(time.Second)
		refused := 0
		for _, got := range client.exchange("") {
			if got.status == "401" && strings.Contains(got.body, string(protocol.Unauthorized)) {
				refused++
			}
		}
		if used := s.Stats().ClientMemory; refused != requests || used > requests*mostPerRequest {
			t.Errorf("got %d refusals and %d bytes in use, want %d and at most %d", refused, used, requests, requests*mostPerRequest)
		}
	})
}
