package crowd

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// BrowserPath is a way to receive events over TLS.
type BrowserPath struct {
	Name  string
	Kind  Kind
	HTTP2 bool
}

// Browsers is subscribers of topic 0 over TLS, each with a connection and a goroutine. They end with the server.
type Browsers struct {
	b         *testing.B
	Server    *Server
	Path      BrowserPath
	Size      int
	published uint64
	waits     chan error // a subscriber waits for the next event, or has failed
}

func NewBrowsers(b *testing.B, s *Server, path BrowserPath) *Browsers {
	return &Browsers{b: b, Server: s, Path: path, waits: make(chan error, ManyReaders)}
}

// Gather connects n more, one after the other.
func (c *Browsers) Gather(n int) {
	c.b.Helper()
	for range n {
		transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, ForceAttemptHTTP2: c.Path.HTTP2}
		switch next := c.published + 1; c.Path.Kind {
		case WebSocket:
			sockets := NewTLS(c.b, c.Server)
			sockets.Gather(1)
			_ = sockets.conns[0].SetDeadline(time.Time{})
			go func() { c.waits <- c.readSocket(sockets.conns[0], next) }()
		case SSE:
			go func() { c.waits <- c.stream(transport, next) }()
		default:
			go func() { c.waits <- c.poll(transport, next) }()
		}
		c.await(1)
	}
	c.Size += n
	time.Sleep(200 * time.Millisecond) // for the server to subscribe the last ones
}

// Deliver publishes an event, and returns when all subscribers wait for the next.
func (c *Browsers) Deliver() {
	c.b.Helper()
	c.published++
	publishBesideTLS(c.b, c.Server, AppendEvent(nil, 0, c.published))
	c.await(c.Size)
	time.Sleep(30 * time.Millisecond) // for the server to handle the last requests
}

func (c *Browsers) await(subscribers int) {
	c.b.Helper()
	for timeout := time.After(Patience); subscribers > 0; subscribers-- {
		select {
		case err := <-c.waits:
			rig.Must(c.b, err)
		case <-timeout:
			c.b.Fatalf("%s, %s: %d subscribers lack event %d", c.Server.Name, c.Path.Name, subscribers, c.published)
		}
	}
}

func recordOf(number uint64) []byte { return AppendEvent(nil, 0, number)[1 : 1+recordBytes] }

// readSocket reads events from the number next on until there is an error, as do stream and poll.
func (c *Browsers) readSocket(conn *tls.Conn, next uint64) error {
	c.waits <- nil
	frames, opcode := ScanFrames(conn)
	for frames.Scan() {
		if *opcode == OpPing {
			_, _ = conn.Write(AppendFrame(nil, OpPong, frames.Bytes()))
		} else if bytes.Contains(frames.Bytes(), recordOf(next)) {
			next++
			c.waits <- nil
		}
	}
	return errors.Join(ErrDisconnected, frames.Err())
}

// readThrough reads until a text has come. Nothing that matters may follow it.
func readThrough(in io.Reader, text []byte) error {
	var got []byte
	for part := make([]byte, 512); !bytes.Contains(got, text); {
		n, err := in.Read(part)
		if got = append(got, part[:n]...); err != nil && !bytes.Contains(got, text) {
			return fmt.Errorf("got %q and %w, want %q", got, err, text)
		}
	}
	return nil
}

func (c *Browsers) stream(transport *http.Transport, next uint64) error {
	resp, err := c.request(transport, "", &httptrace.ClientTrace{})
	if err == nil {
		err = readThrough(resp.Body, []byte(c.Server.Welcome[SSE]))
	}
	for ; err == nil; next++ {
		c.waits <- nil
		err = readThrough(resp.Body, recordOf(next))
	}
	return err
}

func (c *Browsers) poll(transport *http.Transport, next uint64) error {
	sent := &httptrace.ClientTrace{WroteRequest: func(httptrace.WroteRequestInfo) { c.waits <- nil }}
	for after := "latest"; ; next++ {
		resp, err := c.request(transport, after, sent)
		if err != nil {
			return err
		}
		body, err := io.ReadAll(resp.Body)
		if _ = resp.Body.Close(); err != nil || !bytes.Contains(body, recordOf(next)) {
			return fmt.Errorf("%s: got %q and %v, want event %d", c.Server.Name, body, err, next)
		}
		var head bytes.Buffer
		_ = resp.Header.Write(&head)
		after = c.Server.Place(head.Bytes())
	}
}

func (c *Browsers) request(transport *http.Transport, after string, trace *httptrace.ClientTrace) (*http.Response, error) {
	r, err := requestOverTLS(c.Server, c.Path.Kind, after)
	if err != nil {
		return nil, err
	}
	r.Header.Set("Cookie", "session="+strings.Repeat("x", 1000)) // as much as a browser's headers and a token
	resp, err := transport.RoundTrip(r.WithContext(httptrace.WithClientTrace(c.b.Context(), trace)))
	if err == nil && (resp.StatusCode != http.StatusOK || (resp.ProtoMajor == 2) != c.Path.HTTP2) {
		err = fmt.Errorf("%s: got %s %s, want %s", c.Server.Name, resp.Proto, resp.Status, c.Path.Name)
	}
	return resp, err
}

// requestOverTLS returns a server's request for topic 0.
func requestOverTLS(s *Server, k Kind, after string) (*http.Request, error) {
	r, err := http.ReadRequest(bufio.NewReader(bytes.NewReader(s.Open(k, 0, after))))
	if err == nil {
		r.URL.Scheme, r.URL.Host, r.Host, r.RequestURI = "https", s.Addr, s.Addr, ""
	}
	return r, err
}

// publishBesideTLS publishes to topic 0 of a server whose clients use TLS.
func publishBesideTLS(b *testing.B, s *Server, event []byte) {
	b.Helper()
	if s.Serves(Post) {
		r, err := requestOverTLS(s, Post, "")
		rig.Must(b, err)
		resp, err := rig.HTTPClient.Post(r.URL.String(), "application/json", bytes.NewReader(event))
		rig.Must(b, err)
		_, _ = io.Copy(io.Discard, resp.Body) // so that the connection is used again
		rig.Must(b, resp.Body.Close())
		return
	}
	conn, err := net.Dial("tcp", s.Publish.Addr)
	rig.Must(b, err)
	defer conn.Close()
	_, err = conn.Write(s.Publish.AppendAll(nil, []int{0}, [][]byte{event}))
	rig.Must(b, err)
}
