package peers

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"strings"
	"testing"
	"time"
)

// browserCrowd is subscribers of topic 0 over TLS, each with a connection and a goroutine. They end with the server.
type browserCrowd struct {
	b         *testing.B
	server    *server
	path      browserPath
	size      int
	published uint64
	waits     chan error // a subscriber waits for the next event, or has failed
}

func newBrowserCrowd(b *testing.B, s *server, path browserPath) *browserCrowd {
	return &browserCrowd{b: b, server: s, path: path, waits: make(chan error, manyReaders)}
}

// gather connects n more, one after the other.
func (c *browserCrowd) gather(n int) {
	c.b.Helper()
	for range n {
		transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, ForceAttemptHTTP2: c.path.http2}
		switch next := c.published + 1; c.path.kind {
		case webSocket:
			sockets := &tlsCrowd{b: c.b, server: c.server}
			sockets.gather(1)
			_ = sockets.conns[0].SetDeadline(time.Time{})
			go func() { c.waits <- c.readSocket(sockets.conns[0], next) }()
		case sse:
			go func() { c.waits <- c.stream(transport, next) }()
		default:
			go func() { c.waits <- c.poll(transport, next) }()
		}
		c.await(1)
	}
	c.size += n
	time.Sleep(200 * time.Millisecond) // for the server to subscribe the last ones
}

// deliver publishes an event, and returns when all subscribers wait for the next.
func (c *browserCrowd) deliver() {
	c.b.Helper()
	c.published++
	publishBesideTLS(c.b, c.server, appendEvent(nil, 0, c.published))
	c.await(c.size)
	time.Sleep(30 * time.Millisecond) // for the server to handle the last requests
}

func (c *browserCrowd) await(subscribers int) {
	c.b.Helper()
	for timeout := time.After(patience); subscribers > 0; subscribers-- {
		select {
		case err := <-c.waits:
			must(c.b, err)
		case <-timeout:
			c.b.Fatalf("%s, %s: %d subscribers lack event %d", c.server.name, c.path.name, subscribers, c.published)
		}
	}
}

func recordOf(number uint64) []byte { return appendEvent(nil, 0, number)[1 : 1+recordBytes] }

// readSocket reads events from the number next on until there is an error, as do stream and poll.
func (c *browserCrowd) readSocket(conn *tls.Conn, next uint64) error {
	c.waits <- nil
	frames, opcode := scanFrames(conn)
	for frames.Scan() {
		if *opcode == opPing {
			_, _ = conn.Write(appendFrame(nil, opPong, frames.Bytes()))
		} else if bytes.Contains(frames.Bytes(), recordOf(next)) {
			next++
			c.waits <- nil
		}
	}
	return errors.Join(errDisconnected, frames.Err())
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

func (c *browserCrowd) stream(transport *http.Transport, next uint64) error {
	resp, err := c.request(transport, "", &httptrace.ClientTrace{})
	if err == nil {
		err = readThrough(resp.Body, []byte(c.server.welcome[sse]))
	}
	for ; err == nil; next++ {
		c.waits <- nil
		err = readThrough(resp.Body, recordOf(next))
	}
	return err
}

func (c *browserCrowd) poll(transport *http.Transport, next uint64) error {
	sent := &httptrace.ClientTrace{WroteRequest: func(httptrace.WroteRequestInfo) { c.waits <- nil }}
	for after := "latest"; ; next++ {
		resp, err := c.request(transport, after, sent)
		if err != nil {
			return err
		}
		body, err := io.ReadAll(resp.Body)
		if _ = resp.Body.Close(); err != nil || !bytes.Contains(body, recordOf(next)) {
			return fmt.Errorf("%s: got %q and %v, want event %d", c.server.name, body, err, next)
		}
		var head bytes.Buffer
		_ = resp.Header.Write(&head)
		after = c.server.place(head.Bytes())
	}
}

func (c *browserCrowd) request(transport *http.Transport, after string, trace *httptrace.ClientTrace) (*http.Response, error) {
	r, err := requestOverTLS(c.server, c.path.kind, after)
	if err != nil {
		return nil, err
	}
	r.Header.Set("Cookie", "session="+strings.Repeat("x", 1000)) // as much as a browser's headers and a token
	resp, err := transport.RoundTrip(r.WithContext(httptrace.WithClientTrace(c.b.Context(), trace)))
	if err == nil && (resp.StatusCode != http.StatusOK || (resp.ProtoMajor == 2) != c.path.http2) {
		err = fmt.Errorf("%s: got %s %s, want %s", c.server.name, resp.Proto, resp.Status, c.path.name)
	}
	return resp, err
}
