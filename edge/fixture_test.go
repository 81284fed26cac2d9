package edge

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/brokertest"
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/edge/internal/edgetest"
	"github.com/pushd/pushd/edge/internal/fanout"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// deadline limits each wait of a test, and the life of its connections. It is long, because the machine may be busy.
const deadline = time.Minute

// memoryLog is a log with one replica: proposed entries are applied at once.
type memoryLog struct {
	brokertest.SoleLog
	mu        sync.Mutex // guards what follows
	partition *broker.Partition
	index     uint64
}

func (l *memoryLog) Propose(_ context.Context, entry []byte) (any, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.index++
	return l.partition.Apply(l.index, entry), nil
}

// site is a server on a real socket, with a real broker of one node.
type site struct {
	*Server
	t              testing.TB
	addr           string
	url            string
	transport      http.RoundTripper // of do; nil: the default
	opened, closed chan struct{}     // one signal per reader
	lagging        *atomic.Bool      // no reader is up to date
}

type reader = fanout.Reader

// watched is a reader; tests can wait for its start and its end.
type watched struct {
	reader
	closed  chan struct{}
	once    sync.Once
	lagging *atomic.Bool
}

func (w *watched) Pull(limit int) (broker.Batch, error) {
	b, err := w.reader.Pull(limit)
	b.UpToDate = b.UpToDate && !w.lagging.Load()
	return b, err
}

func (w *watched) Unwrap() reader { return w.reader }

func (w *watched) Close() {
	w.reader.Close()
	w.once.Do(func() { w.closed <- struct{}{} })
}

// presenceOff refuses presence, as a policy can do.
type presenceOff struct{}

func (presenceOff) Enter(context.Context, api.Entry) ([]api.Attendance, []protocol.PresenceList, error) {
	return nil, nil, protocol.PresenceOff.Errorf("presence is off here")
}

func (presenceOff) List(context.Context, string, string, int) (protocol.PresenceList, error) {
	return protocol.PresenceList{}, protocol.PresenceOff.Errorf("presence is off here")
}

func (presenceOff) Count(context.Context, string) (int, error) {
	return 0, protocol.PresenceOff.Errorf("presence is off here")
}

func (presenceOff) UnconnectedBytes() int64 { return 0 }

// storedTopics takes only the topics with stored events for active.
type storedTopics struct{ *broker.Broker }

func (b storedTopics) ActiveTopics(ctx context.Context, prefix, after string, limit int) (protocol.TopicList, error) {
	return b.Topics(ctx, prefix, after, limit)
}

func newSite(t testing.TB, change ...func(*Options)) *site {
	t.Helper()
	return newSiteWith(t, serve, change...)
}

func newSiteWith(t testing.TB, serve func(testing.TB, *Server) *site, change ...func(*Options)) *site {
	t.Helper()
	return newSiteWithTail(t, 256<<10, serve, change...) // small, so that slow readers read from files
}

func newSiteWithTail(t testing.TB, tailBytes int, serve func(testing.TB, *Server) *site, change ...func(*Options)) *site {
	t.Helper()
	c := edgetest.NewCatalog(t)
	c.Create("self", 4)
	c.Apply(catalog.PutPolicy{Policy: protocol.Policy{Pattern: "few.**", MaxEvents: 2}})
	b := broker.New(broker.Options{Self: "self", Dir: t.TempDir(), TailBytes: tailBytes, Catalog: c.View})
	for id := range 4 {
		b.OpenPartition(uint16(id), &memoryLog{partition: b.Partition(uint16(id))})
	}
	o := Options{Broker: b, Topics: storedTopics{b}, Presence: presenceOff{}, Limits: Limits{EventBytes: 64 << 10}, HTTP2Fallback: http2Fallback, noEpoll: noEpoll}
	for _, f := range change {
		f(&o)
	}
	opened, closed, lagging := make(chan struct{}, 1000), make(chan struct{}, 1000), new(atomic.Bool)
	s := serve(t, newServer(o, func(list []protocol.Selector, start wire.Start, so broker.SubscribeOptions) (reader, error) {
		r, err := subscribeTo(b)(list, start, so)
		if err != nil {
			return nil, err
		}
		opened <- struct{}{}
		return &watched{reader: r, closed: closed, lagging: lagging}, nil
	}))
	s.opened, s.closed, s.lagging = opened, closed, lagging
	t.Cleanup(b.Close)
	return s
}

// ignoreReaders discards the signals of readers, which would otherwise block, until done is closed.
func (s *site) ignoreReaders(done <-chan struct{}) {
	for {
		select {
		case <-s.opened:
		case <-s.closed:
		case <-done:
			return
		}
	}
}

// serve runs a server until the end of the test.
func serve(t testing.TB, s *Server) *site {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	serveListener(t, s, l, ListenerOptions{})
	return &site{Server: s, t: t, addr: l.Addr().String(), url: "http://" + l.Addr().String()}
}

func serveListener(t testing.TB, s *Server, l net.Listener, o ListenerOptions) {
	done := make(chan error, 1)
	go func() { done <- s.Serve(l, o) }()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = s.Shutdown(ctx)
		if err := <-done; err != nil {
			t.Errorf("Serve: got %v, want nil", err)
		}
	})
}

// answer is a whole HTTP answer.
type answer struct {
	t      testing.TB
	what   string
	Status int
	Header http.Header
	Body   string
}

func (s *site) do(method, path, body string, headers ...string) answer {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), deadline)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, method, s.url+path, strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		r.Header.Add(headers[i], headers[i+1])
	}
	r.Host = r.Header.Get("Host")
	client := http.Client{Transport: s.transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	resp, err := client.Do(r)
	if err != nil {
		s.t.Fatalf("%s %s: %v", method, path, err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		s.t.Fatalf("%s %s: %v", method, path, err)
	}
	return answer{s.t, method + " " + path, resp.StatusCode, resp.Header, string(b)}
}

func (s *site) get(path string, headers ...string) answer {
	s.t.Helper()
	return s.do(http.MethodGet, path, "", headers...)
}

func (s *site) publishText(topic string, data ...string) (last wire.PublishResult) {
	s.t.Helper()
	for _, d := range data {
		s.do(http.MethodPost, "/v1/topics/"+topic+"/events", d, "Content-Type", "text/plain").want(201).into(&last)
	}
	return last
}

func (a answer) want(status int) answer {
	a.t.Helper()
	if a.Status != status {
		a.t.Fatalf("%s: got status %d with %s, want %d", a.what, a.Status, a.Body, status)
	}
	return a
}

func (a answer) wantHeader(name, want string) answer {
	a.t.Helper()
	if got := a.Header.Get(name); got != want {
		a.t.Errorf("%s: header %s: got %q, want %q", a.what, name, got, want)
	}
	return a
}

// wantProblem checks that the answer is problem+json with the code's status.
func (a answer) wantProblem(code protocol.Code) answer {
	a.t.Helper()
	a.want(code.Status()).wantHeader("Content-Type", "application/problem+json")
	var p wire.Problem
	a.into(&p)
	if p.Code != code || p.Status != a.Status || p.Type == "" || p.Title == "" || p.Detail == "" {
		a.t.Errorf("%s: got %s, want a problem with code %s", a.what, a.Body, code)
	}
	return a
}

func (a answer) into(v any) {
	a.t.Helper()
	if err := json.Unmarshal([]byte(a.Body), v); err != nil {
		a.t.Fatalf("%s: %s: %v", a.what, a.Body, err)
	}
}

func (a answer) page() wire.Page {
	a.t.Helper()
	var p wire.Page
	a.want(200).into(&p)
	return p
}

// texts returns the payloads of events.
func texts(list []wire.Envelope) (out []string) {
	for i := range list {
		e, err := list[i].Event()
		out = append(out, string(e.Data))
		if err != nil {
			out = append(out, err.Error())
		}
	}
	return out
}

func wantTexts(t testing.TB, got []wire.Envelope, want ...string) {
	t.Helper()
	if g, w := fmt.Sprint(texts(got)), fmt.Sprint(want); g != w {
		t.Errorf("events: got %s, want %s", g, w)
	}
}

// stream is an SSE answer.
type stream struct {
	t    testing.TB
	resp *http.Response
	in   *bufio.Reader
	stop context.CancelFunc
}

func (s *site) stream(path string, headers ...string) *stream {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), deadline)
	s.t.Cleanup(cancel)
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url+path, nil)
	if err != nil {
		s.t.Fatal(err)
	}
	r.Header.Set("Accept", "text/event-stream")
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(r)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = resp.Body.Close() })
	if resp.StatusCode != 200 {
		body, _ := io.ReadAll(resp.Body)
		s.t.Fatalf("GET %s: got %d %s, want 200", path, resp.StatusCode, body)
	}
	return &stream{s.t, resp, bufio.NewReader(resp.Body), cancel}
}

// block reads the next block, up to an empty line.
func (s *stream) block() string {
	s.t.Helper()
	var b strings.Builder
	for {
		line, err := s.in.ReadString('\n')
		if err != nil {
			s.t.Fatalf("SSE: got %q and %v, want a block", b.String(), err)
		}
		if line == "\n" {
			return b.String()
		}
		b.WriteString(line)
	}
}

// first reads the first block and returns its cursor.
func (s *stream) first() string {
	s.t.Helper()
	id, _, _ := strings.Cut(strings.TrimPrefix(s.block(), "retry: 2000\nid: "), "\n")
	return id
}

func (s *stream) wantEnd() {
	s.t.Helper()
	if rest, err := io.ReadAll(s.in); err != nil || len(rest) > 0 {
		s.t.Errorf("SSE: got %q and %v, want its end", rest, err)
	}
}
