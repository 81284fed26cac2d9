package edge

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gobwas/ws"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// raw is a connection whose bytes the test writes itself.
type raw struct {
	t    testing.TB
	conn net.Conn
	in   *bufio.Reader
}

func (s *site) raw() *raw {
	s.t.Helper()
	conn, err := net.Dial("tcp", s.addr)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(deadline))
	return &raw{s.t, conn, bufio.NewReader(conn)}
}

func (r *raw) write(parts ...string) {
	r.t.Helper()
	if _, err := io.WriteString(r.conn, strings.Join(parts, "")); err != nil {
		r.t.Fatal(err)
	}
}

// answer reads an HTTP answer.
func (r *raw) answer() answer {
	r.t.Helper()
	resp, err := http.ReadResponse(r.in, nil)
	if err != nil {
		r.t.Fatal(err)
	}
	var body []byte
	if resp.StatusCode != http.StatusSwitchingProtocols {
		if body, err = io.ReadAll(resp.Body); err != nil {
			r.t.Fatal(err)
		}
	}
	return answer{r.t, "raw", resp.StatusCode, resp.Header, string(body)}
}

func (r *raw) socket() *wsClient { return &wsClient{t: r.t, conn: r.conn, in: r.in} }

const upgradeHeaders = "Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Protocol: pushd.v1.json\r\n\r\n"

func upgradeTo(path string) string {
	return "GET " + path + " HTTP/1.1\r\nHost: x\r\n" + upgradeHeaders
}

func masked(f ws.Frame) string { return string(ws.MustCompileFrame(ws.MaskFrame(f))) }

func getAt(path string, headers ...string) string {
	return "GET " + path + " HTTP/1.1\r\nHost: x\r\n" + strings.Join(append(headers, "\r\n"), "")
}

// ask sends a request and checks the status of the answer.
func (r *raw) ask(request string, status int) answer {
	r.t.Helper()
	r.write(request)
	return r.answer().want(status)
}

func (r *raw) wantEnd() {
	r.t.Helper()
	rest, err := io.ReadAll(r.in)
	if errors.Is(err, os.ErrDeadlineExceeded) || len(rest) > 0 && !bytes.HasPrefix(rest, []byte{21}) { // an alert
		r.t.Errorf("got %q and %v, want the connection's end", rest, err)
	}
}

// webSocketHeaders are the headers of a WebSocket handshake, for [site.get].
var webSocketHeaders = slices.Clip([]string{
	"Upgrade", "websocket", "Connection", "keep-alive, Upgrade", "Sec-WebSocket-Version", "13", "Sec-WebSocket-Key", "dGhlIHNhbXBsZSBub25jZQ==",
})

// wsClient is a WebSocket client.
type wsClient struct {
	t    testing.TB
	conn net.Conn
	in   io.Reader
}

func (s *site) dial(path string, protocols ...string) *wsClient {
	s.t.Helper()
	return s.dialWith(nil, path, protocols...)
}

func (s *site) dialWith(h http.Header, path string, protocols ...string) *wsClient {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), deadline)
	defer cancel()
	conn, br, hs, err := ws.Dialer{Protocols: protocols, Header: ws.HandshakeHeaderHTTP(h)}.Dial(ctx, "ws://"+s.addr+path)
	if err != nil {
		s.t.Fatalf("dial %s: %v", path, err)
	}
	if len(protocols) > 0 && hs.Protocol != protocols[0] {
		s.t.Fatalf("dial %s: got subprotocol %q, want %q", path, hs.Protocol, protocols[0])
	}
	s.t.Cleanup(func() { _ = conn.Close() })
	c := &wsClient{t: s.t, conn: conn, in: conn}
	if br != nil {
		c.in = br
	}
	_ = conn.SetDeadline(time.Now().Add(deadline))
	return c
}

func (s *site) dialJSON(path string) *wsClient { return s.dial(path, wire.SubprotocolJSON) }

func (c *wsClient) send(lines ...string) {
	c.t.Helper()
	c.frame(ws.NewTextFrame([]byte(strings.Join(lines, "\n"))))
}

func (c *wsClient) frame(f ws.Frame) {
	c.t.Helper()
	if err := ws.WriteFrame(c.conn, ws.MaskFrame(f)); err != nil {
		c.t.Fatalf("write frame: %v", err)
	}
}

func (c *wsClient) read() ws.Frame {
	c.t.Helper()
	f, err := c.next()
	if err != nil {
		c.t.Fatalf("read frame: %v", err)
	}
	return f
}

func (c *wsClient) next() (ws.Frame, error) { return readFrame(c.in) }

func readFrame(in io.Reader) (f ws.Frame, err error) {
	if f.Header, err = ws.ReadHeader(in); err != nil {
		return f, err
	}
	if f.Header.Length > 1<<20 {
		return f, fmt.Errorf("the server sent a frame of %d bytes", f.Header.Length)
	}
	f.Payload = make([]byte, f.Header.Length)
	_, err = io.ReadFull(in, f.Payload)
	return f, err
}

// push reads the next text frame as a push.
func (c *wsClient) push() (p wire.Push) {
	c.t.Helper()
	f := c.read()
	for ; f.Header.OpCode == ws.OpPing; f = c.read() { // on a slow machine, a test outlasts the ping interval
		c.frame(ws.NewPongFrame(f.Payload))
	}
	d := json.NewDecoder(bytes.NewReader(f.Payload))
	d.DisallowUnknownFields()
	if err := d.Decode(&p); f.Header.OpCode != ws.OpText || err != nil {
		c.t.Fatalf("got frame %v %q (%v), want a push", f.Header.OpCode, f.Payload, err)
	}
	return p
}

func (c *wsClient) event() wire.Envelope {
	c.t.Helper()
	p := c.push()
	if p.Event == nil {
		c.t.Fatalf("got %+v, want an event", p)
	}
	return *p.Event
}

func (c *wsClient) wantClose(code wire.CloseCode) string {
	c.t.Helper()
	for {
		f := c.read()
		if f.Header.OpCode != ws.OpClose {
			continue
		}
		got, reason := ws.ParseCloseFrameData(f.Payload)
		if got != ws.StatusCode(code) {
			c.t.Errorf("got close %d %q, want %d", got, reason, code)
		}
		return reason
	}
}

func (c *wsClient) wantEOF() {
	c.t.Helper()
	if _, err := c.next(); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		c.t.Errorf("got %v, want the connection's end", err)
	}
}

func (c *wsClient) wantError(code protocol.Code) *wire.Problem {
	c.t.Helper()
	p := c.push()
	if p.Error == nil || p.Error.Code != code {
		c.t.Fatalf("got %+v, want an error with code %s", p, code)
	}
	return p.Error
}

func (c *wsClient) wantPong() {
	c.t.Helper()
	if p := c.push(); p.Pong == nil {
		c.t.Fatalf("got %+v, want pong", p)
	}
}

// stream opens an SSE stream on this connection.
func (r *raw) stream(path string, headers ...string) *stream {
	r.t.Helper()
	r.write(getAt(path, append(headers, "Accept: text/event-stream\r\n")...))
	resp, err := http.ReadResponse(r.in, nil)
	if err != nil || resp.StatusCode != http.StatusOK {
		r.t.Fatalf("got %v, %v, want a stream", resp, err)
	}
	return &stream{t: r.t, in: bufio.NewReader(resp.Body), resp: resp}
}
