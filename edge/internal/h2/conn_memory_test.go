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

// accepted adds the frames of one stream after another, up to most, and returns how many the node did not refuse.
func (c *client) accepted(most int, add func(id uint32)) int {
	for i := range most {
		id := uint32(2*i + 1)
		add(id)
		c.socket.Input += c.Take()
		c.site.Turn()
		c.site.Turn()
		if slices.Contains(c.written(), fmt.Sprint(id, " RST_STREAM REFUSED_STREAM")) {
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

func TestSlowUploadsRefuseNoWholeRequestOnTheirConnection(t *testing.T) {
	s := newSite(t)
	c := s.dial()
	s.runHandlers()
	c.accepted(100, func(id uint32) { c.Post(id, "/") })
	s.fill(101)
	before := len(s.calls)
	c.socket.Input += c.Get(301, "/").Post(303, "/").Data(303, true, "whole").Post(305, "/").Take()
	s.Turn()
	if got := c.written(); len(s.calls) != before+2 || !slices.Equal(got, []string{"305 RST_STREAM REFUSED_STREAM"}) {
		t.Errorf("got %d requests and the frames %q, want only the unfinished request refused", len(s.calls)-before, got)
	}
}

func TestAnOverdrawnNodeLimitsHandlersButNotSubscribers(t *testing.T) {
	s := newSite(t)
	subscribers, handlers := s.dial(), s.dial()
	s.fill(126)
	if got := subscribers.accepted(maxStreams, func(id uint32) { subscribers.Get(id, "/") }); got != maxStreams {
		t.Errorf("got %d subscribers accepted, want %d", got, maxStreams)
	}
	s.runHandlers()
	if got := handlers.accepted(maxStreams, func(id uint32) { handlers.Get(id, "/") }); got != 5 {
		t.Errorf("got %d handlers started, want 5", got)
	}
}
