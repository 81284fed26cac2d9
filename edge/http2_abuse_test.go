package edge

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/edge/internal/edgetest"
)

const (
	abuseBudget  = 48 << 20
	bystanders   = 1000
	abusers      = 4 // connections of each flood
	hoarders     = 24
	floodFrames  = 1000 // in one write
	floodWrites  = 1000 // at most
	largeEvent   = 200 << 10
	mediumPage   = "/v1/events?topic=medium"
	largePage    = "/v1/events?topic=large"
	waitingPoll  = "/v1/events?topic=none&wait=50s&after=latest"
	abusePublish = "/v1/topics/abuse/events"
)

// bystander is a well-behaved subscriber with a connection of its own.
type bystander struct {
	conn net.Conn
	in   *http2.Framer
}

// abuseSite has a memory budget and subscribers that must receive every event.
type abuseSite struct {
	*site
	crowd []bystander
	heap  uint64 // with them
}

// withAbuseBudget also adds a route whose handler never reads the body.
func withAbuseBudget(o *Options) {
	o.Limits = Limits{ClientMemoryBytes: abuseBudget}
	o.Routes = func(*api.Publishing) []api.Route {
		return []api.Route{{Path: "/unread", Methods: api.On(http.MethodPost, func(_ http.ResponseWriter, r *http.Request) error {
			<-r.Context().Done()
			return r.Context().Err()
		})}}
	}
}

func newAbuseSite(t *testing.T) *abuseSite {
	done := make(chan struct{})
	t.Cleanup(func() { close(done) }) // after the server's end, which closes readers
	s := &abuseSite{site: newSite(t, withAbuseBudget)}
	go s.ignoreReaders(done)
	s.publishText("large", strings.Repeat("x", largeEvent))
	s.publishText("medium", strings.Repeat("x", 30<<10))
	for range bystanders {
		conn := s.connectHTTP2(t, edgetest.NewFrames().Get(1, followA, "accept", "text/event-stream"))
		b := bystander{conn, edgetest.NewFrameReader(bufio.NewReaderSize(conn, 512))}
		awaitFrame(t, b.in, "1 DATA")
		s.crowd = append(s.crowd, b)
	}
	s.heap = liveBytes()
	return s
}

func (s *site) connectHTTP2(t *testing.T, f *edgetest.Frames) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", s.addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(deadline))
	_, _ = io.WriteString(conn, f.Take()) // an abuser may be closed already
	return conn
}

// wantServed checks the budget, and that an event reaches every bystander.
func (s *abuseSite) wantServed(t *testing.T) {
	t.Helper()
	if got := s.Stats().ClientMemory; got > abuseBudget {
		t.Errorf("got %d bytes in use, want at most %d", got, abuseBudget)
	}
	event := fmt.Sprint("event-", time.Now().UnixNano())
	s.publishText("a", event)
	for i, b := range s.crowd {
		_ = b.conn.SetDeadline(time.Now().Add(deadline))
		for received := false; !received; {
			f, err := b.in.ReadFrame()
			data, ok := f.(*http2.DataFrame)
			if !ok {
				t.Fatalf("subscriber %d: got %v and %v, want the event", i, f, err)
			}
			received = bytes.Contains(data.Data(), []byte(event))
		}
	}
}

// during runs abusers, and checks the node meanwhile and at the end, while their connections are open.
func (s *abuseSite) during(t *testing.T, n int, abuse func(net.Conn, *edgetest.Frames)) {
	var running sync.WaitGroup
	for range n {
		f := edgetest.NewFrames()
		conn := s.connectHTTP2(t, f)
		running.Go(func() { abuse(conn, f) })
	}
	s.wantServed(t)
	running.Wait()
	s.wantServed(t)
}

func (s *abuseSite) wantHeapWithinBudget(t *testing.T) {
	t.Helper()
	if got := liveBytes(); got > s.heap+abuseBudget {
		t.Errorf("live memory has grown by %d bytes, want at most %d", got-s.heap, abuseBudget)
	}
}

// floods add the frames of one step. id is unused so far, and stream 1 is an open upload.
var floods = map[string]func(f *edgetest.Frames, id uint32){
	"resets":             func(f *edgetest.Frames, id uint32) { f.Get(id, waitingPoll).Reset(id) },
	"provoked resets":    func(f *edgetest.Frames, id uint32) { f.Get(id, waitingPoll).Window(id, 0) },
	"malformed requests": func(f *edgetest.Frames, id uint32) { f.Get(id, "/", "", "") },
	"too many streams":   func(f *edgetest.Frames, id uint32) { f.Get(id, waitingPoll) },
	"data after a reset": func(f *edgetest.Frames, _ uint32) { f.Reset(1).Data(1, false, "x") },
	"pings":              func(f *edgetest.Frames, _ uint32) { f.Ping() },
	"settings":           func(f *edgetest.Frames, id uint32) { f.Settings(edgetest.InitialWindow(id)) },
	"acknowledgements":   func(f *edgetest.Frames, _ uint32) { f.Raw(http2.FrameSettings, http2.FlagSettingsAck, 0, "") },
	"priorities":         func(f *edgetest.Frames, id uint32) { f.Raw(http2.FramePriority, 0, id, "\x00\x00\x00\x01\x01") },
	"priority updates":   func(f *edgetest.Frames, _ uint32) { f.Raw(http2.FramePriorityUpdate, 0, 0, "\x00\x00\x00\x01u=1") },
	"window updates":     func(f *edgetest.Frames, _ uint32) { f.Window(0, 1).Window(1, 1) },
	"empty data":         func(f *edgetest.Frames, _ uint32) { f.Data(1, false, "") },
	"unwanted data": func(f *edgetest.Frames, id uint32) {
		if id == 3 {
			f.Headers(3, false, edgetest.Head("GET", waitingPoll)...)
		}
		f.Data(3, false, "x")
	},
	"padding":              func(f *edgetest.Frames, _ uint32) { f.Raw(http2.FrameData, http2.FlagDataPadded, 1, "\x02x\x00\x00") },
	"unknown frames":       func(f *edgetest.Frames, _ uint32) { f.Raw(0x42, 0, 0, "") },
	"empty continuations":  func(f *edgetest.Frames, id uint32) { continueBlock(f, id, "") },
	"endless continuation": func(f *edgetest.Frames, id uint32) { continueBlock(f, id, strings.Repeat("\x82", 2000)) },
	"expanding headers": func(f *edgetest.Frames, id uint32) {
		if id == 3 {
			f.Get(id, "/livez", "a", strings.Repeat("x", 3900))
		} else { // each byte stands for that field
			f.Raw(http2.FrameHeaders, http2.FlagHeadersEndHeaders|http2.FlagHeadersEndStream, id, strings.Repeat("\xbe", 1000))
		}
	},
}

func continueBlock(f *edgetest.Frames, id uint32, fragment string) {
	if id == 3 {
		f.Raw(http2.FrameHeaders, 0, 3, "")
	}
	f.Raw(http2.FrameContinuation, 0, 3, fragment)
}

// flood writes until the node ends the connection.
func flood(conn net.Conn, f *edgetest.Frames, step func(*edgetest.Frames, uint32)) {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_, _ = io.Copy(io.Discard, conn)
	}()
	f.Post(1, abusePublish)
	for id := uint32(3); id < 2*floodFrames*floodWrites; {
		for range floodFrames {
			step(f, id)
			id += 2
		}
		_, _ = io.WriteString(conn, f.Take())
		select {
		case <-ended:
			return
		default:
		}
	}
	<-ended
}

// eachStream adds the frames of as many streams as a connection may have.
func eachStream(add func(id uint32)) {
	for i := range uint32(250) {
		add(2*i + 1)
	}
}

// hoards add frames that make the node hold memory. Without limits, each kind would exceed the budget.
var hoards = map[string]func(*edgetest.Frames){
	"closed windows": func(f *edgetest.Frames) {
		f.Settings(edgetest.InitialWindow(0))
		eachStream(func(id uint32) { f.Get(id, largePage) })
	},
	"closed windows and medium pages": func(f *edgetest.Frames) {
		f.Settings(edgetest.InitialWindow(0))
		eachStream(func(id uint32) { f.Get(id, mediumPage) })
	},
	"windows of a byte": func(f *edgetest.Frames) {
		f.Settings(edgetest.InitialWindow(1))
		eachStream(func(id uint32) { f.Get(id, largePage) })
		for range 10 {
			eachStream(func(id uint32) { f.Window(id, 1) })
		}
	},
	"large heads": func(f *edgetest.Frames) {
		cookies := slices.Repeat([]string{"cookie", strings.Repeat("x", 3800)}, 8)
		eachStream(func(id uint32) { f.Post(id, abusePublish, cookies...) })
	},
	"bodies that never come": func(f *edgetest.Frames) {
		eachStream(func(id uint32) { f.Post(id, abusePublish, "content-length", "1000000") })
	},
	"unread bodies": func(f *edgetest.Frames) {
		body := strings.Repeat("x", 1<<20)
		f.Post(1, "/unread").Post(3, "/unread").Data(1, false, body).Data(3, false, body)
	},
}

func TestAbuseOfHTTP2LeavesTheBudgetAndOtherClientsIntact(t *testing.T) {
	if testing.Short() {
		t.Skip("the floods cost seconds of CPU; TestSoak has HTTP/2 clients, too")
	}
	s := newAbuseSite(t)
	for name, step := range floods {
		t.Run(name, func(t *testing.T) {
			before := s.metrics.Floods.Load()
			s.during(t, abusers, func(conn net.Conn, f *edgetest.Frames) { flood(conn, f, step) })
			if got := s.metrics.Floods.Load() - before; got != abusers {
				t.Errorf("got %d connections ended for their frames, want %d", got, abusers)
			}
		})
	}
	s.wantHeapWithinBudget(t)
	for name, hoard := range hoards {
		t.Run(name, func(t *testing.T) {
			s.during(t, hoarders, func(conn net.Conn, f *edgetest.Frames) {
				hoard(f)
				_, _ = io.WriteString(conn, f.Ping().Take())
				awaitFrame(t, edgetest.NewFrameReader(bufio.NewReader(conn)), "PING ack")
			})
			s.wantHeapWithinBudget(t)
		})
		s.waitStats("the abusers' memory refunded", func(got Stats) bool { return got.ClientMemory < abuseBudget/2 })
	}
}
