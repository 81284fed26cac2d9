package edge

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
)

const (
	tickerBytes = 4 << 20  // the backlog of the busy subscription
	turnBytes   = 2 << 20  // more than the buffers of a connection and a few turns
	slowWindow  = 64 << 10 // the receive buffer of a slow client
	quietText   = "the-quiet-event"

	slowSiteMemory = 1 << 30
)

// slowSite serves clients with small receive buffers.
type slowSite struct{ *twoListeners }

func newSlowSite(t *testing.T) slowSite {
	// The backlog stays in memory, because a read from disk would end a turn by itself.
	s := newSiteWithTail(t, 2*tickerBytes, serve, func(o *Options) {
		o.Limits.StallTimeout, o.Limits.ClientMemoryBytes = deadline, slowSiteMemory
		addPusher(o)
	})
	return slowSite{addListener(t, s, true, false)}
}

func (s slowSite) narrow(c net.Conn) {
	if err := c.(*net.TCPConn).SetReadBuffer(slowWindow); err != nil {
		s.t.Fatal(err)
	}
}

func (s slowSite) plain() *raw {
	r := s.raw()
	s.narrow(r.conn)
	return r
}

func (s slowSite) secure() *raw {
	r := s.connect("")
	s.narrow(r.conn)
	return s.startTLS(r, &tls.Config{})
}

func (s slowSite) overWebSocket(r *raw, topics []string) io.Reader {
	c := s.socketOver(r, "/v1/events")
	for i, topic := range topics {
		c.send(fmt.Sprintf(`{"id":%d,"subscribe":{"topics":[%q]}}`, i+1, topic))
		c.push()
	}
	return c.in
}

func (s slowSite) overPusher(topics []string) io.Reader {
	c := s.dialPusher("protocol=7")
	s.narrow(c.conn)
	for _, topic := range topics {
		c.subscribe(strings.TrimPrefix(topic, channelPrefix))
	}
	return c.in
}

func (s slowSite) overHTTP2(path, accept string) *bufio.Reader {
	transport := &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: s.pool}, ForceAttemptHTTP2: true,
		HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: slowWindow},
	}
	r, _ := http.NewRequest(http.MethodGet, "https://"+s.addr+path, nil)
	r.Header.Set("Accept", accept)
	resp, err := (&http.Client{Transport: transport, Timeout: deadline}).Do(r)
	if err != nil || resp.ProtoMajor != 2 {
		s.t.Fatalf("got %v, %v, want a response over HTTP/2", resp, err)
	}
	s.t.Cleanup(func() {
		_ = resp.Body.Close()
		transport.CloseIdleConnections()
	})
	return bufio.NewReader(resp.Body)
}

// subscribed reads a shared SSE stream until both subscriptions have begun.
func (s slowSite) subscribed(in *bufio.Reader) io.Reader {
	for n := 0; n < 2; {
		n += strings.Count((&stream{t: s.t, in: in}).block(), `"subscribed"`)
	}
	return in
}

// publishBacklog publishes many ticks, and then one bid.
func (s slowSite) publishBacklog() {
	const size, perBatch = 16 << 10, 8
	line := fmt.Sprintf(`{"topic":%q,"type":"tick","data":%q}`+"\n", ticks, strings.Repeat("x", size))
	for range tickerBytes / size / perBatch {
		s.do("POST", "/v1/events", strings.Repeat(line, perBatch), "Content-Type", "application/x-ndjson").want(200)
	}
	s.do("POST", "/v1/events", fmt.Sprintf(`{"topic":%q,"type":"bid","data":%q}`, bids, quietText), "Content-Type", "application/x-ndjson").want(200)
}

func (s slowSite) wantBidSoon(in io.Reader) {
	s.t.Helper()
	var got []byte
	for buf := make([]byte, 512); !bytes.Contains(got[max(0, len(got)-2*len(buf)):], []byte(quietText)); {
		n, err := in.Read(buf)
		if got = append(got, buf[:n]...); n == 0 && err != nil || len(got) > turnBytes {
			s.t.Fatalf("got %d bytes and %v, want the bid within %d", len(got), err, turnBytes)
		}
	}
}

const (
	channelPrefix = "pusher.1."
	bids, ticks   = channelPrefix + "bids", channelPrefix + "ticks"
)

func pathOfBoth(topics []string) string { return sharedPath("topic="+topics[0], "topic="+topics[1]) }

func TestAQuietSubscriptionDoesNotWaitForTheBacklogOfAnother(t *testing.T) {
	for name, open := range map[string]func(slowSite, []string) io.Reader{
		"WebSocket":          func(s slowSite, topics []string) io.Reader { return s.overWebSocket(s.plain(), topics) },
		"WebSocket with TLS": func(s slowSite, topics []string) io.Reader { return s.overWebSocket(s.secure(), topics) },
		"SSE": func(s slowSite, topics []string) io.Reader {
			return s.subscribed(s.plain().stream(pathOfBoth(topics)).in)
		},
		"SSE with TLS": func(s slowSite, topics []string) io.Reader {
			return s.subscribed(s.secure().stream(pathOfBoth(topics)).in)
		},
		"SSE over HTTP2": func(s slowSite, topics []string) io.Reader {
			return s.subscribed(s.overHTTP2(pathOfBoth(topics), "text/event-stream"))
		},
		"Pusher": slowSite.overPusher,
	} {
		for readers, orders := range map[string][][]string{"own": {{bids, ticks}}, "shared": {{bids, ticks}, {ticks, bids}, {bids, ticks}}} {
			t.Run(name+"/"+readers, func(t *testing.T) {
				s := newSlowSite(t)
				var clients []io.Reader
				for _, topics := range orders {
					clients = append(clients, open(s, topics))
				}
				s.publishBacklog()
				for _, in := range clients {
					s.wantBidSoon(in)
				}
			})
		}
	}
}

func TestASharedPollGivesEachSubscriptionATurn(t *testing.T) {
	s := newSlowSite(t)
	s.publishBacklog()
	for _, used := range []int{0, slowSiteMemory * 6 / 10} { // above half of the budget, subscriptions drop what they read ahead
		s.loops.Memory.Add(used)
		for _, topics := range [][]string{{bids, ticks}, {ticks, bids}} {
			path := pathOfBoth(topics) + "&wait=30s"
			s.wantBidSoon(strings.NewReader(s.plain().ask(getAt(path), 200).Body))
			s.wantBidSoon(s.overHTTP2(path, "*/*"))
		}
		s.loops.Memory.Add(-used)
	}
}
