package edge

import (
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"golang.org/x/net/http2"

	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/edge/internal/edgetest"
)

// outcome is what a client has seen of a stream. That of stream 0 has the connection's error and acknowledgements.
type outcome struct {
	status, failure string
	body            string
	ended           bool
	acks            int
}

func (o outcome) String() string {
	return fmt.Sprintf("{%s %d bytes, ended %v, %d acks %s}", o.status, len(o.body), o.ended, o.acks, o.failure)
}

// observer is a client that records all outcomes.
type observer struct {
	conn net.Conn

	mu   sync.Mutex // guards seen
	seen map[uint32]outcome
}

func withEcho(o *Options) {
	o.noEpoll = true
	o.Routes = func(*api.Publishing) []api.Route {
		return []api.Route{{Path: "/echo", Public: true, Methods: api.On(http.MethodPost, func(w http.ResponseWriter, r *http.Request) error {
			body, err := io.ReadAll(r.Body)
			if err == nil {
				_, _ = fmt.Fprintf(w, "%s %s %q %q %s", r.Host, r.URL, r.Header["Cookie"], r.Header["X-Note"], body)
			}
			return err
		})}}
	}
}

// echoSite serves in fake time, and returns how to connect.
func echoSite(t *testing.T, fallback bool) (dial func() *observer) {
	l := newPipes()
	newSiteWith(t, func(t testing.TB, s *Server) *site {
		serveListener(t, s, l, ListenerOptions{})
		return &site{Server: s}
	}, withEcho, func(o *Options) { o.HTTP2Fallback = fallback })
	return func() *observer {
		conn, _ := l.dial(t.Context(), "", "")
		o := &observer{conn: conn, seen: map[uint32]outcome{}}
		go o.read()
		return o
	}
}

func (o *observer) read() {
	for in := edgetest.NewFrameReader(o.conn); ; {
		f, err := in.ReadFrame()
		if err != nil {
			return
		}
		o.mu.Lock()
		if id := f.Header().StreamID; f.Header().Type != http2.FrameWindowUpdate {
			o.seen[id] = o.seen[id].after(f)
		}
		o.mu.Unlock()
	}
}

func (o outcome) after(f http2.Frame) outcome {
	switch f := f.(type) {
	case *http2.MetaHeadersFrame:
		o.status, o.ended = f.PseudoValue("status"), f.StreamEnded()
	case *http2.DataFrame:
		o.body, o.ended = o.body+string(f.Data()), f.StreamEnded()
	case *http2.RSTStreamFrame:
		if o.failure == "" { // net/http repeats a reset for each late frame
			o.failure = f.ErrCode.String()
		}
	case *http2.GoAwayFrame:
		o.failure = f.ErrCode.String()
	default:
		if f.Header().Flags.Has(http2.FlagPingAck) {
			o.acks++
		}
	}
	return o
}

func (o *observer) exchange(frames string) map[uint32]outcome {
	go func() { _, _ = io.WriteString(o.conn, frames) }() // a server that has failed reads no more
	synctest.Wait()
	o.mu.Lock()
	defer o.mu.Unlock()
	return maps.Clone(o.seen)
}

// script generates frames. It avoids the differences that internal/h2/DESIGN.md lists.
type script struct {
	*edgetest.Frames
	random  *rand.Rand
	next    uint32
	opened  []uint32
	uploads []uint32 // whose body the client has not ended
}

func (s *script) open() uint32 {
	s.next += 2 * uint32(1+s.random.IntN(2))
	s.opened = append(s.opened, s.next)
	return s.next
}

func pick[T any](r *rand.Rand, list ...T) T { return list[r.IntN(len(list))] }

func (s *script) request() {
	switch r := s.random; r.IntN(5) {
	case 0:
		s.Headers(s.open(), true, edgetest.Head(pick(r, "GET", "HEAD", "PUT", "OPTIONS"), pick(r, "/livez", "/nothing", "/v1/events?topic=**.a", "/echo"))...)
	case 1:
		s.Get(s.open(), "/v1/events?topic=a&wait=50s&after=latest")
	case 2:
		s.next += 2 // not one to return to: net/http takes it for idle
		s.Headers(s.next, true, pick(r, edgetest.Head("GET", ""), edgetest.Head("", "/"), edgetest.Head("GET", "/", "A", "b"), edgetest.Head("GET", "/", ":path", "/"), edgetest.Head("GET", "/", "a", "\n"))...)
	default:
		s.uploads = append(s.uploads, s.open())
		s.Post(s.next, "/echo?n="+fmt.Sprint(s.next), "cookie", "a=1", "x-note", strings.Repeat("~", pick(r, 1, 2000, 20_000)), "cookie", "b=2")
	}
}

func (s *script) upload(seen map[uint32]outcome) {
	r := s.random
	id := pick(r, s.uploads...)
	switch kind := r.IntN(6); {
	case kind < 2:
		s.Data(id, false, strings.Repeat("x", pick(r, 0, 1, 100, 40_000)))
		return
	case kind == 2:
		s.Raw(http2.FrameData, http2.FlagDataPadded, id, "\x02ab\x00\x00")
		return
	case kind == 3 && seen[id].failure == "":
		s.Headers(id, r.IntN(4) > 0, "x-trailer", "1")
	default:
		s.Data(id, true, pick(r, "", "end"))
	}
	s.forget(id)
}

func (s *script) forget(id uint32) {
	s.uploads = slices.DeleteFunc(s.uploads, func(other uint32) bool { return other == id })
}

func (s *script) control() {
	r := s.random
	switch id := pick(r, s.opened...); r.IntN(8) {
	case 0:
		s.Reset(id)
		s.forget(id)
	case 1:
		s.Data(id, false, "late")
	case 2:
		s.Settings(edgetest.InitialWindow(pick[uint32](r, 0, 7, 1000, 1<<20)))
	case 3:
		s.Raw(http2.FramePriority, 0, id, string([]byte{0, 0, 0, pick(r, 0, byte(id)), 1}))
	case 4:
		s.Raw(0x42, 0xff, id, "unknown").Ping()
	default:
		s.Window(id, pick[uint32](r, 0, 1, 50, 30_000))
	}
}

func (s *script) connectionError() {
	pick(s.random,
		func() { s.Data(s.next+2, true, "idle") },
		func() { s.Reset(s.next + 2) },
		func() { s.Window(s.next+2, 1) },
		func() { s.Get(s.next+1, "/") },
		func() { s.Window(0, 0) },
		func() { s.Window(0, 1<<31-1) },
		func() { s.Settings(http2.Setting{ID: http2.SettingMaxFrameSize, Val: 1}) },
		func() { s.Raw(http2.FramePing, 0, 0, "short") },
		func() { s.Raw(http2.FrameData, 0, s.next, strings.Repeat("x", 16<<10+1)) },
		func() { s.Raw(http2.FrameContinuation, 0, s.next, "") },
		func() { s.Raw(http2.FrameHeaders, 0, s.next+2, "").Ping() },
		func() { s.Raw(http2.FrameHeaders, http2.FlagHeadersEndHeaders, s.next+2, "\xff\x7f") },
		func() { s.Raw(http2.FramePushPromise, http2.FlagPushPromiseEndHeaders, s.next, "\x00\x00\x00\x02") },
	)()
}

func (s *script) step(seen map[uint32]outcome) {
	switch kind := s.random.IntN(60); {
	case len(s.opened) == 0, kind < 15:
		s.request()
	case len(s.uploads) > 0 && kind < 40:
		s.upload(seen)
	case kind < 59:
		s.control()
	default:
		s.connectionError()
	}
}

func TestHTTP2FramesHaveTheSameOutcomeOnALoopAndWithNetHTTP(t *testing.T) {
	seeds := uint64(300)
	if testing.Short() {
		seeds = 40
	}
	synctest.Test(t, func(t *testing.T) {
		onLoop, withNetHTTP := echoSite(t, false), echoSite(t, true)
		for seed := range seeds {
			compareHTTP2(t, seed, onLoop(), withNetHTTP())
		}
	})
}

func compareHTTP2(t *testing.T, seed uint64, ours, theirs *observer) {
	defer ours.conn.Close()
	defer theirs.conn.Close()
	s := &script{Frames: edgetest.NewFrames().Window(0, 1<<30), random: rand.New(rand.NewPCG(seed, 0)), next: 1}
	for step := range 50 {
		frames := s.Take()
		got, want := ours.exchange(frames), theirs.exchange(frames)
		if !maps.Equal(got, want) {
			t.Errorf("seed %d, step %d, after %.60q:\ngot  %v\nwant %v", seed, step, frames, got, want)
			return
		}
		if want[0].failure != "" {
			return
		}
		s.step(want)
	}
}
