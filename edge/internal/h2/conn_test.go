package h2

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"

	"github.com/pushd/pushd/edge/internal/edgetest"
	"github.com/pushd/pushd/edge/internal/loop"
)

func TestAConnectionBeginsWithThePreface(t *testing.T) {
	for _, input := range []string{"GET / HTTP/1.1\r\n\r\n", http2.ClientPreface + "\x00\x00\x00\x04\x01\x00\x00\x00\x00"} {
		c := newSite(t).accept()
		c.Take()
		c.socket.Input = input
		c.wantLast("0 GOAWAY 0 PROTOCOL_ERROR")
	}
}

func TestEveryWaitOfAConnectionEnds(t *testing.T) {
	for name, tt := range map[string]struct {
		limit time.Duration
		begin func(*site) *client
	}{
		"no preface": {headTimeout, func(s *site) *client { return s.accept() }},
		"idle":       {idleTimeout, func(s *site) *client { return s.dial() }},
		"half a header block": {headTimeout, func(s *site) *client {
			c := s.dial()
			c.Get(1, "/").Raw(http2.FrameHeaders, 0, 3, "\x82")
			c.flush()
			return c
		}},
		"a full socket": {stallTimeout, func(s *site) *client {
			c := s.dial()
			c.socket.Full = true
			c.Get(1, "/").Ping()
			c.flush()
			return c
		}},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newSite(t)
			c := tt.begin(s)
			if s.Pass(tt.limit - time.Second); !c.served() {
				t.Errorf("%s: closed before %v", name, tt.limit)
			}
			if s.Pass(2 * time.Second); c.served() {
				t.Errorf("%s: open after %v", name, tt.limit)
			}
		})
	}
}

func TestOnlyStreamsKeepAConnectionOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		pinging, busy := s.dial(), s.dial()
		pinging.socket.Slow = true // each reply is a backlog for a while
		busy.open(1)
		for range 3 {
			pinging.Ping()
			pinging.flush()
			s.Pass(idleTimeout * 2 / 5)
		}
		pinging.wantLast("0 GOAWAY 0 NO_ERROR")
		CloseIfIdle(busy.socket.Conn, time.Second)
		busy.want()
		busy.Reset(1)
		busy.want()
		s.Pass(time.Second)
		CloseIfIdle(busy.socket.Conn, time.Second)
		busy.want("0 GOAWAY 1 NO_ERROR")
	})
}

func TestADrainServesTheRequestsThatWereOnTheirWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		c := s.dial()
		first := c.open(1)[0]
		s.draining = true
		first.send(emptyHead)
		c.want("1 HEADERS 200 end", "0 GOAWAY 2147483647 NO_ERROR")
		c.Get(3, "/")
		c.want()
		s.Pass(goAwayTimeout * 3 / 2)
		c.Post(5, "/").Data(5, true, "late")
		c.want("0 GOAWAY 3 NO_ERROR", "5 RST_STREAM REFUSED_STREAM")
		s.calls[1].send(emptyHead)
		c.want("3 HEADERS 200 end")
	})
}

func TestADrainWaitsForTheBacklogButNotForASilentClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		c := s.dial()
		k := c.open(1)[0]
		c.socket.Full = true
		k.send(emptyHead)
		c.flush()
		Drain(c.socket.Conn)
		s.Pass(3 * time.Second)
		c.socket.Full = false
		s.Pass(time.Second / 2)
		c.want("1 HEADERS 200 end", "0 GOAWAY 2147483647 NO_ERROR", "0 GOAWAY 1 NO_ERROR")
		if s.Pass(2 * goAwayTimeout); !c.socket.Conn.Closed() || s.used() != 0 {
			t.Errorf("got an open connection or %d bytes in use, want neither", s.used())
		}
	})
}

func TestARequestThatIsResetInTheSameReadNeverStarts(t *testing.T) {
	s := newSite(t)
	c := s.dial()
	c.Get(1, "/").Reset(1)
	if c.want(); len(s.calls) > 0 {
		t.Error("got a request, want none")
	}
}

type alwaysActive struct{}

func (alwaysActive) Active() bool { return true }

func TestAResetStreamCountsUntilItsJobReturns(t *testing.T) {
	s := newSite(t)
	c := s.dial()
	working, finish := context.WithCancel(t.Context())
	s.serve = func(k *call) {
		s.Go(loop.Job{Owner: alwaysActive{}, Conn: k.conn.ID(), Done: func(error) {}, Work: func() error {
			<-working.Done()
			return nil
		}})
	}
	id := uint32(1)
	for range maxLiveStreams + 1 {
		c.socket.Input = c.Get(id, "/").Take()
		s.Turn()
		c.socket.Input = c.Reset(id).Take()
		s.Turn()
		id += 2
	}
	if len(s.calls) != maxLiveStreams || s.used() < maxLiveStreams*jobBytes {
		t.Errorf("got %d requests and %d bytes in use, want %d with their jobs", len(s.calls), s.used(), maxLiveStreams)
	}
	finish()
	c.want(fmt.Sprint(id-2, " RST_STREAM REFUSED_STREAM"))
	c.Get(id, "/")
	c.want()
}

func TestCreditLastsForWhatBusyClientsSend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		c := s.dial()
		k := c.open(1)[0]
		k.send(streamHead)
		for range creditBurst { // acknowledges and measures each event
			k.send("x")
			c.Window(0, 1).Window(1, 1).Ping()
			c.wantLast("0 PING ack")
		}
		for id := uint32(3); id < 2*creditBurst; id += 2 { // a proxy whose clients leave
			c.Get(id, "/").Reset(id)
			if id%100 == 1 {
				c.want()
				s.Pass(time.Second)
			}
		}
	})
}

func TestAClientThatReadsNoRepliesIsClosed(t *testing.T) {
	s := newSite(t)
	c := s.dial()
	c.socket.Full = true
	for range maxUnreadReplies / 8 {
		c.Ping()
	}
	if c.flush(); !c.socket.Conn.Closed() || s.metrics.Floods.Load() != 1 || s.used() != 0 {
		t.Errorf("got %d floods and %d bytes in use, want a closed connection", s.metrics.Floods.Load(), s.used())
	}
}

func TestHeadersThatExpandAreSpreadOverTurns(t *testing.T) {
	s := newSite(t)
	c := s.dial()
	var fields []string
	for range 7 {
		fields = append(fields, "a", strings.Repeat("x", 3900))
	}
	for i := range 100 {
		c.Get(uint32(2*i+1), "/", fields...)
	}
	c.socket.Input = c.Take()
	if s.Turn(); len(s.calls) > 10 {
		t.Errorf("got %d requests in one turn, want at most 10", len(s.calls))
	}
	if c.want(); len(s.calls) != 100 || s.used() < 100*7*3900 {
		t.Errorf("got %d requests and %d bytes in use, want 100 with their headers", len(s.calls), s.used())
	}
}

func TestRequestsAreSpreadOverTurns(t *testing.T) {
	s := newSite(t)
	c := s.dial()
	for i := range uint32(maxStreams) {
		c.Get(2*i+1, "/")
	}
	c.socket.Input = c.Take()
	if s.Turn(); len(s.calls) > 32 {
		t.Errorf("got %d requests in one turn, want at most 32", len(s.calls))
	}
}

// Each of these clients stays within all other limits, and waits for the node between its steps.
func TestAConnectionWithoutCreditKeepsItsStreamsUnlessItGoesOn(t *testing.T) {
	page := streamHead + strings.Repeat("x", 1<<20)
	for name, step := range map[string]func(*client, uint32){
		"early resets": func(c *client, id uint32) { c.Get(id, "/").Reset(id) },
		"oversized heads": func(c *client, id uint32) {
			c.Get(id, "/", slices.Repeat([]string{"a", strings.Repeat("x", 3000)}, 12)...)
		},
		"abandoned responses": func(c *client, id uint32) {
			c.Get(id, "/")
			c.flush()
			if k := c.site.calls[len(c.site.calls)-1]; k != c.site.calls[0] && !k.released {
				k.send(page)
			}
			c.Reset(id)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newSite(t)
			c := s.dial(edgetest.InitialWindow(0))
			bystander, id := c.open(1)[0], uint32(3)
			for ; s.metrics.Floods.Load() == 0; id += 2 {
				if step(c, id); id > creditBurst/2 {
					t.Fatalf("%s: the connection still has credit after %d streams", name, id/2)
				}
				c.flush()
			}
			if got := strings.Join(c.exchange(), ","); !strings.Contains(got, "NO_ERROR") || bystander.released {
				t.Fatalf("%s: got no GOAWAY or a closed stream, want the opposite", name)
			}
			for range creditBurst + 1 {
				c.Raw(0x42, 0, 0, "")
			}
			c.wantLast("ENHANCE_YOUR_CALM")
		})
	}
}

func TestADrainLetsTheKernelSendALargeResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		c := s.dial()
		k := c.open(1)[0]
		k.send(streamHead + strings.Repeat("x", 50<<10))
		k.conn.Linger()
		s.draining = true
		Drain(c.socket.Conn)
		s.Pass(4 * time.Second)
		c.Ping()
		c.wantLast("0 PING ack")
		if s.Pass(2 * time.Second); !c.socket.Conn.Closed() {
			t.Error("got an open connection after 6s, want it closed")
		}
	})
}
