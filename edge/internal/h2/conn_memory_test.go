package h2

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/edge/internal/edgetest"
	"github.com/pushd/pushd/edge/internal/loop"
)

// fill takes a share of the budget.
func (s *site) fill(percent int) { s.server.memory.Add(edgetest.MemoryBytes * percent / 100) }

// runHandlers gives each request a job that lasts until the test ends.
func (s *site) runHandlers() {
	s.serve = func(k *call) {
		s.Go(loop.Job{Owner: alwaysActive{}, Conn: k.conn.ID(), Done: func(error) {}, Work: func() error {
			<-s.t.Context().Done()
			return nil
		}})
	}
}

// accepted adds the frames of one stream after another, up to most, and returns how many the node did not reset.
func (c *client) accepted(most int, add func(id uint32)) int {
	for i := range most {
		id := uint32(2*i + 1)
		add(id)
		c.socket.Input += c.Take()
		c.site.Turn()
		c.site.Turn()
		if slices.ContainsFunc(c.written(), func(frame string) bool { return strings.Contains(frame, "RST_STREAM") }) {
			return i
		}
	}
	return most
}

func TestUnderPressureOnlyWhatWaitsForTheClientCounts(t *testing.T) {
	const size = 20 << 10
	head, body := fmt.Sprintf("HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n", size), strings.Repeat("x", size)
	file := []byte(body)
	get := func(c *client, id uint32) { c.Get(id, "/") }
	for name, k := range map[string]struct {
		serve       func(*site)
		request     func(*client, uint32)
		least, most int // accepted requests
	}{
		"subscribers":      {func(*site) {}, get, maxStreams, maxStreams},
		"running handlers": {(*site).runHandlers, func(c *client, id uint32) { c.Post(id, "/").Data(id, true, "x") }, maxStreams, maxStreams},
		"unread files":     {func(s *site) { s.serve = func(k *call) { k.conn.SendShared([]byte(head), file) } }, get, maxStreams, maxStreams},
		"unread responses": {func(s *site) { s.serve = func(k *call) { k.send(head + body) } }, get, 10, 15},
		"slow uploads":     {(*site).runHandlers, func(c *client, id uint32) { c.Post(id, "/").Data(id, false, "x") }, maxStreams, maxStreams},
		"missing bodies":   {(*site).runHandlers, func(c *client, id uint32) { c.Post(id, "/") }, 25, 30},
	} {
		for _, percent := range []int{76, 101} {
			t.Run(fmt.Sprint(name, " at ", percent, "%"), func(t *testing.T) {
				s := newSite(t)
				c := s.dial(edgetest.InitialWindow(0))
				k.serve(s)
				s.fill(percent)
				if got := c.accepted(maxStreams, func(id uint32) { k.request(c, id) }); got < k.least || got > k.most {
					t.Errorf("got %d requests accepted, want %d to %d", got, k.least, k.most)
				}
			})
		}
	}
}

func TestMissingBodiesRefuseOnlyAnotherUpload(t *testing.T) {
	s := newSite(t)
	c := s.dial()
	s.runHandlers()
	c.accepted(100, func(id uint32) { c.Post(id, "/") })
	s.fill(101)
	before := len(s.calls)
	for _, request := range []func(){func() { c.Post(301, "/") }, func() { c.Get(303, "/") }, func() { c.Post(305, "/").Data(305, true, "whole") }} {
		request()
		c.socket.Input += c.Take()
		s.Turn()
	}
	if got := c.written(); len(s.calls) != before+2 || !slices.Equal(got, []string{"301 RST_STREAM REFUSED_STREAM"}) {
		t.Errorf("got %d requests and the frames %q, want only the unfinished request refused", len(s.calls)-before, got)
	}
}

func TestAFanOutThatFillsAProxysWindowEndsNoStream(t *testing.T) {
	s := newSite(t)
	c := s.dial()
	subscribers := c.open(200)
	s.fill(101)
	for _, k := range subscribers {
		k.send(streamHead + strings.Repeat("x", 10<<10))
	}
	c.Get(999, "/")
	c.flush()
	if len(s.calls) != len(subscribers)+1 || slices.ContainsFunc(subscribers, func(k *call) bool { return k.released }) {
		t.Errorf("got %d requests or an ended stream, want every subscriber and one more request", len(s.calls))
	}
}

func TestStalledUsersOfAProxyLeaveItsOtherRequestsAlone(t *testing.T) {
	s := newSite(t)
	c := s.dial(edgetest.InitialWindow(0))
	for _, k := range c.open(4) {
		k.send(streamHead + strings.Repeat("x", 200<<10))
	}
	c.exchange()
	s.fill(77)
	s.serve = func(k *call) { k.send(emptyHead) }
	c.Get(99, "/")
	c.want("99 HEADERS 200 end")
}

func TestOnlyAnOverdraftByRequestsLimitsAClientThatMakesProgress(t *testing.T) {
	for name, k := range map[string]struct {
		serve   func(*site)
		request func(*client, uint32)
		want    int // accepted requests while the node is overdrawn
	}{
		"subscribers":  {func(*site) {}, func(c *client, id uint32) { c.Get(id, "/") }, maxStreams},
		"pulls":        {(*site).runHandlers, func(c *client, id uint32) { c.Post(id, "/").Data(id, true, "x") }, maxStreams},
		"lists":        {(*site).runHandlers, func(c *client, id uint32) { c.Get(id, "/") }, 5},
		"slow uploads": {(*site).runHandlers, func(c *client, id uint32) { c.Post(id, "/").Data(id, false, "x") }, 4},
	} {
		for _, byConnections := range []bool{false, true} {
			s := newSite(t)
			c, want := s.dial(), k.want
			if byConnections {
				s.server.memory.AddConnection(2 * edgetest.MemoryBytes)
				want = maxStreams
			} else {
				s.fill(126)
			}
			k.serve(s)
			if got := c.accepted(maxStreams, func(id uint32) { k.request(c, id) }); got != want {
				t.Errorf("%s, with idle connections = %t: got %d requests accepted, want %d", name, byConnections, got, want)
			}
		}
	}
}
