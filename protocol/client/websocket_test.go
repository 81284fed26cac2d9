package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// talk is one connection of a fake server that speaks WebSocket.
type talk struct {
	conn net.Conn
	n    int // connections before this one
}

// hear gives the commands of the client's next frame; none when it has gone.
func (k talk) hear() (commands []wire.Command) {
	text, err := wsutil.ReadClientText(k.conn)
	if err != nil {
		return nil
	}
	for line := range strings.SplitSeq(string(text), "\n") {
		var c wire.Command
		if err := json.Unmarshal([]byte(line), &c); err != nil {
			panic(fmt.Sprintf("the client sent %q: %v", line, err))
		}
		commands = append(commands, c)
	}
	return commands
}

func (k talk) say(lines ...string) {
	_ = wsutil.WriteServerText(k.conn, []byte(strings.Join(lines, "\n")))
}

func (k talk) end(code wire.CloseCode) {
	_ = ws.WriteFrame(k.conn, ws.NewCloseFrame(ws.NewCloseFrameBody(ws.StatusCode(code), "as the test says")))
	_, _ = io.Copy(io.Discard, k.conn)
}

// fakeSocket answers each connection as the test says, one after the other.
func fakeSocket(t *testing.T, answer func(k talk)) string {
	t.Helper()
	n := 0
	var mu sync.Mutex // one connection at a time
	return fake(t, func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		upgrade(w, r, func(k talk) {
			k.n = n
			answer(k)
			n++
		})
	})
}

func event(i int) string {
	return fmt.Sprintf(`{"event":{"topic":"a","offset":%d,"data":1,"cursor":"c%d"}}`, i, i)
}

func TestAWebSocketComesBackWithItsCursor(t *testing.T) {
	var asked []string
	var mu sync.Mutex
	s := subscribe(t, newClient(t, fakeSocket(t, func(k talk) {
		after := k.hear()[0].Subscribe.After
		mu.Lock()
		asked = append(asked, after)
		mu.Unlock()
		k.say(`{"id":1,"subscribed":{"cursor":"`+after+`","recovering":false,"recovered":true}}`, event(3*k.n+1), event(3*k.n+2))
		_ = ws.WriteFrame(k.conn, ws.NewPingFrame([]byte("there?")))
		k.say(event(3*k.n + 3))
		switch k.n {
		case 0: // broken off
		case 1:
			k.say(`{"drain":{"after_ms":1}}`)
			_, _ = io.Copy(io.Discard, k.conn)
		default:
			k.end(wire.CloseTooSlow)
		}
	})), SubscribeOptions{After: "c0", Transport: WebSocket})
	for want := uint64(1); want <= 12; want++ {
		e, err := s.Next(t.Context())
		if err != nil || e.Offset != want {
			t.Fatalf("got %+v, %v, want offset %d", e, err, want)
		}
	}
	mu.Lock()
	defer mu.Unlock()
	if got := strings.Join(asked, " "); got != "c0 c3 c6 c9" || s.Cursor() != "c12" {
		t.Errorf("got connections after %s and cursor %s, want c0 c3 c6 c9 and c12", got, s.Cursor())
	}
}

func TestAWebSocketsGapIsGivenOnceBeforeLaterEvents(t *testing.T) {
	s := subscribe(t, newClient(t, fakeSocket(t, func(k talk) {
		k.hear()
		k.say(`{"id":1,"subscribed":{"cursor":"c4","recovering":true,"recovered":false}}`,
			`{"gap":{"topic":"a","from":5,"to":6},"cursor":"c6"}`, event(7))
		_, _ = io.Copy(io.Discard, k.conn)
	})), SubscribeOptions{After: "c0", Transport: WebSocket})
	_, err := s.Next(t.Context())
	if gap, ok := errors.AsType[*GapError](err); !ok || gap.To != 6 || s.Cursor() != "c6" {
		t.Errorf("got %v and cursor %s, want the gap to 6 and c6", err, s.Cursor())
	}
	if e, err := s.Next(t.Context()); err != nil || e.Offset != 7 {
		t.Errorf("got %+v, %v, want offset 7", e, err)
	}
}

func TestCloseCodesFrom3500EndAReader(t *testing.T) {
	for code, want := range map[wire.CloseCode]protocol.Code{
		wire.CloseBadToken: protocol.BadToken, wire.CloseBadRequest: protocol.BadRequest, wire.CloseForbidden: protocol.Forbidden,
	} {
		server := fakeSocket(t, func(k talk) {
			k.hear()
			k.end(code)
		})
		_, err := newClient(t, server).Subscribe(t.Context(), SubscribeOptions{Topics: []string{"a"}, Transport: WebSocket})
		if protocol.CodeOf(err) != want || !strings.Contains(err.Error(), "as the test says") {
			t.Errorf("closed with %d: got %v, want %s with its reason", code, err, want)
		}
	}
}

func TestUnansweredPublishesAreSentAgainInTheirOrder(t *testing.T) {
	const events = 50
	stored := map[string]int{}
	server := fakeSocket(t, func(k talk) {
		for answered := 0; ; {
			commands := k.hear()
			if commands == nil {
				return
			}
			for _, c := range commands {
				if k.n < 3 && answered == 7 {
					return // broken off, with some stored and unanswered
				}
				if stored[c.Publish.EventID] == 0 {
					stored[c.Publish.EventID] = len(stored) + 1
				}
				if k.n < 3 && answered == 6 {
					return
				}
				answered++
				k.say(fmt.Sprintf(`{"id":%d,"published":{"offset":%d}}`, *c.ID, stored[c.Publish.EventID]))
			}
		}
	})
	p := newClient(t, server).Publisher()
	defer p.Close()
	var wg sync.WaitGroup
	var offsets [events]uint64
	for i := range events {
		wg.Go(func() {
			r, err := p.Publish(context.Background(), Event{Topic: "a", ID: fmt.Sprint(i)})
			if err != nil {
				t.Errorf("event %d: %v", i, err)
			}
			offsets[i] = r.Offset
		})
	}
	wg.Wait()
	for i, got := range offsets {
		if want := stored[fmt.Sprint(i)]; got != uint64(want) || want == 0 {
			t.Errorf("event %d: got offset %d, want %d", i, got, want)
		}
	}
}

func TestAPublisherPassesOnARefusalForGood(t *testing.T) {
	p := newClient(t, fake(t, func(w http.ResponseWriter, _ *http.Request) { refuse(w, protocol.Unauthorized) })).Publisher()
	if _, err := p.Publish(context.Background(), Event{Topic: "a"}); protocol.CodeOf(err) != protocol.Unauthorized {
		t.Errorf("got %v, want %s", err, protocol.Unauthorized)
	}
	p.Close()
	if _, err := p.Publish(context.Background(), Event{Topic: "a"}); !errors.Is(err, ErrClosed) {
		t.Errorf("after Close: got %v, want %v", err, ErrClosed)
	}
}

func TestAFrameIsOneWrite(t *testing.T) {
	client, server := net.Pipe()
	defer func() { _ = client.Close() }()
	k := &socket{conn: client}
	sent := make(chan error, 1)
	go func() { sent <- k.send([]byte("hello")) }()
	buffer := make([]byte, 64)
	_ = server.SetDeadline(time.Now().Add(10 * time.Second))
	n, err := server.Read(buffer) // a pipe's read ends where the write did
	if err != nil || n != 2+4+len("hello") {
		t.Errorf("got %d bytes at once, %v, want a whole frame of 11", n, err)
	}
	if err := <-sent; err != nil {
		t.Error(err)
	}
}

func FuzzPush(f *testing.F) {
	f.Add(event(1) + "\n" + `{"id":1,"subscribed":{"cursor":"c","gaps":[{"topic":"a"}]}}`)
	f.Add("\n\n{\"gap\":{}}\n{\"drain\":{}}\n{\"id\":1,\"error\":{\"code\":\"forbidden\"}}")
	f.Add("null\n[]\n{")
	f.Fuzz(func(t *testing.T, text string) {
		k := &socket{lines: []byte(text)}
		for len(k.lines) > 0 {
			left := bytes.Count(k.lines, []byte{'\n'})
			p, err := k.push()
			if now := bytes.Count(k.lines, []byte{'\n'}); now != max(left-1, 0) {
				t.Fatalf("%d line breaks became %d", left, now)
			}
			if err == nil && p.Event != nil {
				_, _ = p.Event.Event()
			}
		}
	})
}

// A WebSocket opens for a token that does not do, and is closed with the reason.
func TestATokenIsReplacedOnceWhenItsWebSocketIsClosed(t *testing.T) {
	for _, code := range []wire.CloseCode{wire.CloseTokenExpired, wire.CloseBadToken} {
		for _, c := range []struct {
			refused, asked int // connections, tokens
			renews         bool
		}{{1, 2, true}, {9, 2, true}, {9, 0, false}} {
			server := fakeSocket(t, func(k talk) {
				if k.n < c.refused {
					k.end(code)
					return
				}
				k.hear()
				k.say(event(1))
				k.hear()
			})
			asked := 0
			o := Options{Servers: []string{server}, Token: "t"}
			if c.renews {
				o.Token, o.GetToken = "", func(context.Context) (string, error) { asked++; return fmt.Sprint("t", asked), nil }
			}
			client, err := New(o)
			if err != nil {
				t.Fatal(err)
			}
			sub, err := client.Subscribe(t.Context(), SubscribeOptions{Topics: []string{"a"}, Transport: WebSocket})
			if err == nil {
				sub.Close()
			}
			client.Close()
			if good := c.refused == 1; good != (err == nil) || !good && protocol.CodeOf(err).Status() != 401 || asked != c.asked {
				t.Errorf("%d, %+v: got %v after %d tokens", code, c, err, asked)
			}
		}
	}
}
