package h2

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/edge/internal/edgetest"
)

func TestAResponseEndsOnlyWhenItIsWhole(t *testing.T) {
	const sized = "HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\n"
	for _, tt := range []struct {
		method, response string
		lingers          bool
		want             []string
	}{
		{"GET", sized + "abc", true, []string{"1 HEADERS 200", "1 DATA 3 end"}},
		{"GET", sized + "ab", true, []string{"1 HEADERS 200", "1 DATA 2", "1 RST_STREAM INTERNAL_ERROR"}},
		{"HEAD", sized + "abc", true, []string{"1 HEADERS 200 end"}},
		{"GET", "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 304 Not Modified\r\n\r\n", true, []string{"1 HEADERS 100", "1 HEADERS 304 end"}},
		{"GET", "HTTP/1.1 204 No Content\r\nA: " + strings.Repeat("~", 2*maxFrameBytes) + "\r\n\r\n", true, []string{"1 HEADERS 204 end"}},
		{"GET", streamHead + "ab", true, []string{"1 HEADERS 200", "1 DATA 2", "1 DATA 0 end"}},
		{"GET", streamHead + "ab", false, []string{"1 HEADERS 200", "1 DATA 2", "1 RST_STREAM INTERNAL_ERROR"}},
	} {
		s := newSite(t)
		c := s.dial()
		c.Headers(1, true, edgetest.Head(tt.method, "/")...)
		c.want()
		k := s.calls[0]
		if k.send(tt.response); tt.lingers {
			k.conn.Linger()
		} else {
			k.conn.Close()
		}
		if c.want(tt.want...); s.used() != connBytes+384 {
			t.Errorf("%q: got %d bytes in use, want only the connection's", tt.want, s.used())
		}
	}
}

func TestStreamsOfAConnectionShareAWrite(t *testing.T) {
	s := newSite(t)
	s.serve = func(k *call) { k.send(emptyHead) }
	c := s.dial()
	before := c.socket.Writes
	if c.open(10); c.socket.Writes != before+1 {
		t.Errorf("got %d writes, want 1", c.socket.Writes-before)
	}
}

func TestAStreamWithoutAWindowDelaysNoOther(t *testing.T) {
	c := newSite(t).dial(edgetest.InitialWindow(2))
	calls := c.open(2)
	calls[0].send(streamHead + "abcdef")
	calls[1].send(streamHead + "ab")
	c.want("1 HEADERS 200", "1 DATA 2", "3 HEADERS 200", "3 DATA 2")
	c.Settings(edgetest.InitialWindow(0)).Window(1, 3)
	c.want("0 SETTINGS ack", "1 DATA 1")
	c.Settings(edgetest.InitialWindow(10))
	c.want("0 SETTINGS ack", "1 DATA 3")
}

func TestWaitingStreamsTakeTurns(t *testing.T) {
	c := newSite(t).dial(edgetest.InitialWindow(maxWindow))
	calls := c.open(3)
	calls[0].send(streamHead + strings.Repeat("x", 1<<20))
	calls[1].send(streamHead + strings.Repeat("x", 1<<20))
	calls[2].send(streamHead + "quiet")
	c.exchange()
	c.Window(0, 4*maxFrameBytes+5)
	c.want("1 DATA 16384", "3 DATA 16384", "5 DATA 5", "1 DATA 16384", "3 DATA 16384")
	for _, want := range []string{"1 DATA 10", "3 DATA 10", "1 DATA 10"} {
		c.Window(0, 10)
		c.want(want)
	}
}

func TestBehindAFullSocketStreamsKeepTheirData(t *testing.T) {
	c := newSite(t).dial(edgetest.InitialWindow(maxWindow))
	c.Window(0, 1<<30)
	calls := c.open(2)
	c.socket.Full = true
	calls[0].send(streamHead + strings.Repeat("x", 1<<20))
	calls[1].send(streamHead + "quiet")
	if c.flush(); c.socket.Conn.Backlog() > flushBytes+maxFrameBytes {
		t.Errorf("got a backlog of %d bytes at the socket, want a few frames", c.socket.Conn.Backlog())
	}
	c.socket.Full = false
	if got := c.exchange(); slices.Index(got, "3 DATA 5") != 4 || calls[0].conn.Backlog() > 0 {
		t.Errorf("got %q, want the quiet stream first after the socket's backlog, and then the rest", got)
	}
}

func TestAWindowThatOpensByBytesIsAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSite(t).dial(edgetest.InitialWindow(0))
		c.Window(0, 1<<30)
		calls := c.open(2)
		for _, k := range calls {
			k.send(streamHead + strings.Repeat("x", 1<<20))
		}
		for range stallTimeout / time.Second {
			c.Window(1, 1).Window(3, 1<<10)
			c.flush()
			c.site.Pass(time.Second)
		}
		if dribbled, slow := calls[0].conn.Stalled(stallTimeout), calls[1].conn.Stalled(stallTimeout); !dribbled || slow {
			t.Errorf("got the stalls %v and %v, want only the first", dribbled, slow)
		}
	})
}

func TestStreamsThatShareASlowLinkHaveNotStalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSite(t).dial(edgetest.InitialWindow(maxWindow))
		calls := c.open(100)
		for _, k := range calls {
			k.send(streamHead + strings.Repeat("x", 100<<10))
		}
		for range 2 * stallTimeout / time.Second {
			c.Window(0, turnBytes)
			c.flush()
			c.site.Pass(time.Second)
		}
		last := calls[len(calls)-1].conn
		if last.Stalled(stallTimeout) {
			t.Error("got a stall while the client reads other streams, want none")
		}
		if c.site.Pass(stallTimeout); !last.Stalled(stallTimeout) {
			t.Error("got no stall after the client has stopped reading, want one")
		}
	})
}
