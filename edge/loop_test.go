package edge

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/gobwas/ws"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

func TestARequestAndFramesMayComeInAnyPieces(t *testing.T) {
	s := newSite(t)
	all := upgradeTo("/v1/events") + masked(ws.NewTextFrame([]byte(`{"id":1,"ping":{}}`)))
	for _, size := range []int{1, 7, 64, len(all) - 1, len(all)} {
		r := s.raw()
		for rest := all; rest != ""; {
			n := min(size, len(rest))
			r.write(rest[:n])
			rest = rest[n:]
		}
		r.answer().want(101).wantHeader("Sec-WebSocket-Accept", "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=").wantHeader("Sec-WebSocket-Protocol", "pushd.v1.json")
		r.socket().wantPong()
	}
}

func TestOneConnectionServesRequestsOfEveryKind(t *testing.T) {
	s := newSite(t)
	r := s.raw()
	body := strings.Repeat("x", 20<<10)
	r.write(fmt.Sprintf("POST /v1/topics/a/events HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s", len(body), body))
	r.answer().want(201)
	r.write("GET /livez HTTP/1.1\r\nHost: x\r\n\r\n")
	r.answer().want(200)
	r.write("GET /v1/topics/a/events?after=junk HTTP/1.1\r\nHost: x\r\n", upgradeHeaders)
	r.answer().wantProblem(protocol.BadCursor)
	r.write("GET /v1/events?topic=a HTTP/1.1\r\nHost: x\r\n\r\n")
	if n := len(r.answer().page().Events); n != 1 {
		t.Errorf("got %d events, want 1", n)
	}
	r.write(upgradeTo("/v1/topics/a/events?after=earliest"), masked(ws.NewTextFrame([]byte(`{"id":7,"ping":{}}`))))
	r.answer().want(101)
	c := r.socket()
	c.push()
	if e := c.event(); e.Offset != 1 {
		t.Errorf("got offset %d, want 1", e.Offset)
	}
	c.wantPong()
}

func TestDataThenFINIsUsedAndTheConnectionFreed(t *testing.T) {
	s := newSite(t)
	watcher := s.dialJSON("/v1/events?topic=fin")
	watcher.push()
	<-s.opened
	for range 50 {
		c := s.dialJSON("/v1/events?topic=a")
		c.push()
		c.send(`{"id":1,"publish":{"topic":"fin","data":1}}`)
		_ = c.conn.Close()
		<-s.opened
		<-s.closed
		watcher.event()
	}
	if n := s.loops.Readers(); n != 1 {
		t.Errorf("got %d readers, want the watcher alone", n)
	}
}

func TestReadersOfOneTopicShareASubscription(t *testing.T) {
	s := newSite(t, func(o *Options) { o.loops = 1 })
	var clients []*wsClient
	for range 20 {
		c := s.dialJSON("/v1/events?topic=a")
		c.push()
		clients = append(clients, c)
	}
	n := len(s.opened)
	s.publishText("a", "1")
	for _, c := range clients {
		wantTexts(t, []wire.Envelope{c.event()}, "1")
	}
	if !noEpoll { // with goroutines, a write that is still returning stalls its socket, which then opens a reader
		n = len(s.opened)
	}
	if n != 2 {
		t.Errorf("got %d subscriptions, want one of the first reader, which was alone, and one of the others", n)
	}
	for _, c := range clients {
		c.frame(ws.NewCloseFrame(ws.NewCloseFrameBody(1000, "")))
		c.wantClose(1000)
		c.wantEOF()
	}
	<-s.closed
}

func TestAStalledReaderDoesNotHoldUpOthersAndLosesNothing(t *testing.T) {
	s := newSite(t, func(o *Options) { o.loops, o.Limits.StallTimeout = 1, deadline })
	slow, fast := s.dialJSON("/v1/events?topic=a"), s.dialJSON("/v1/events?topic=a")
	slow.push()
	fast.push()
	s.wantNothingLost("a", slow, fast, 50)
}

// wantNothingLost publishes more events than a socket accepts, in batches. fast reads them
// at once, slow only after the last one. Both must get all of them.
func (s *site) wantNothingLost(topic string, slow, fast *wsClient, each int) {
	s.t.Helper()
	const rounds = 12
	line := fmt.Sprintf(`{"topic":%q,"data":%q}`+"\n", topic, strings.Repeat("x", 32<<10))
	// On a slow machine, a ping would wait behind the unread events for longer than the node does for its pong.
	keepAlive := func() {
		slow.frame(ws.NewPongFrame(nil))
		fast.frame(ws.NewPongFrame(nil))
	}
	for round := range rounds {
		keepAlive()
		s.do(http.MethodPost, "/v1/events", strings.Repeat(line, each)).want(200)
		for i := range each {
			if e := fast.event(); e.Offset != uint64(round*each+i+1) {
				s.t.Fatalf("%s: fast reader: got offset %d, want %d", topic, e.Offset, round*each+i+1)
			}
		}
	}
	for want := uint64(1); want <= uint64(rounds*each); want++ {
		keepAlive()
		if e := slow.event(); e.Offset != want {
			s.t.Fatalf("%s: slow reader: got offset %d, want %d", topic, e.Offset, want)
		}
	}
	s.publishText(topic, "last")
	wantTexts(s.t, []wire.Envelope{slow.event(), fast.event()}, "last", "last")
}
