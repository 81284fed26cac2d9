// Package http2 lets code for connections serve streams of HTTP/2: a [Stream] is a stream
// as a net.Conn. It is for connections that net/http serves, which gets
// them from a [Listener].
package http2

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/textproto"
	"os"
	"strconv"
	"sync"
	"time"
)

// Stream is a net.Conn that sends the request of one HTTP/2 stream as HTTP/1.0, and
// expects the answer in the same way.
type Stream struct {
	w       http.ResponseWriter
	control *http.ResponseController
	request []byte          // the part that was not read yet
	ctx     context.Context // ends when the client is gone or the handler has returned
	head    []byte          // start of the answer, until its headers are complete

	done chan struct{} // closed at the end of the answer
	once sync.Once

	mu       sync.Mutex // guards what follows, and the deadline of w
	begun    bool       // the answer's headers are written
	broken   bool       // the answer is incomplete
	returned bool       // the handler has returned: w must not be used any more
}

// NewStream returns the stream of a request. Its handler must call Wait before it returns.
func NewStream(w http.ResponseWriter, r *http.Request) *Stream {
	return &Stream{w: w, control: http.NewResponseController(w), request: requestBytes(r), ctx: r.Context(), done: make(chan struct{})}
}

// Wait waits for the end of the answer, and reports whether the answer is complete.
func (c *Stream) Wait() (whole bool) {
	<-c.done
	c.mu.Lock()
	defer c.mu.Unlock()
	c.returned = true
	return c.begun && !c.broken
}

// TakeRequest returns all that Read would. It calls ended on another goroutine when the stream is over.
func (c *Stream) TakeRequest(ended func()) (request []byte) {
	context.AfterFunc(c.ctx, ended)
	request, c.request = c.request, nil
	return request
}

func (c *Stream) Read(b []byte) (int, error) {
	if len(c.request) > 0 {
		n := copy(b, c.request)
		c.request = c.request[n:]
		return n, nil
	}
	select {
	case <-c.ctx.Done():
	case <-c.done:
	}
	return 0, io.EOF
}

func (c *Stream) Write(b []byte) (int, error) {
	select {
	case <-c.done:
		return 0, net.ErrClosed
	default:
	}
	rest := b
	if !c.begun {
		c.head = append(c.head, b...)
		end := bytes.Index(c.head, []byte("\r\n\r\n"))
		if end < 0 {
			return len(b), nil
		}
		rest = c.head[end+4:]
		if err := c.begin(c.head[:end+4]); err != nil {
			return 0, err
		}
	}
	if len(rest) > 0 {
		if _, err := c.w.Write(rest); err != nil {
			return 0, err
		}
	}
	return len(b), c.control.Flush()
}

// begin writes the answer's status and headers.
func (c *Stream) begin(head []byte) error {
	in := textproto.NewReader(bufio.NewReaderSize(bytes.NewReader(head), len(head)))
	line, err := in.ReadLine()
	if err != nil || len(line) < len("HTTP/1.1 200") {
		return errors.New("the response has no status")
	}
	status, err := strconv.Atoi(line[9:12])
	if err != nil {
		return fmt.Errorf("read the response's status: %w", err)
	}
	fields, err := in.ReadMIMEHeader()
	if err != nil {
		return fmt.Errorf("read the response's headers: %w", err)
	}
	delete(fields, "Connection") // HTTP/2 does not have this header
	h := c.w.Header()
	maps.Copy(h, fields)
	c.mu.Lock()
	c.begun, c.head = true, nil
	c.mu.Unlock()
	c.w.WriteHeader(status)
	return c.SetWriteDeadline(time.Time{}) // the event loop has its own time limits
}

// CloseWrite ends the answer.
func (c *Stream) CloseWrite() error {
	c.once.Do(func() { close(c.done) })
	return nil
}

// Close aborts the answer, unless it has ended.
func (c *Stream) Close() error {
	c.once.Do(func() {
		c.mu.Lock()
		c.broken = true
		c.mu.Unlock()
		close(c.done)
	})
	return nil
}

// SetWriteDeadline limits writes to a client that reads nothing.
func (c *Stream) SetWriteDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.returned {
		return os.ErrClosed
	}
	return c.control.SetWriteDeadline(t)
}

func (c *Stream) SetDeadline(t time.Time) error { return c.SetWriteDeadline(t) }
func (*Stream) SetReadDeadline(time.Time) error { return nil }
func (*Stream) LocalAddr() net.Addr             { return &net.TCPAddr{} }
func (*Stream) RemoteAddr() net.Addr            { return &net.TCPAddr{} }

// requestBytes encodes a request as HTTP/1.0. So its answer is not chunked, and ends with
// the connection.
func requestBytes(r *http.Request) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "%s %s HTTP/1.0\r\nHost: %s\r\n", r.Method, r.URL.RequestURI(), r.Host)
	_ = r.Header.WriteSubset(&b, map[string]bool{"Host": true, "Content-Length": true, "Transfer-Encoding": true, "Expect": true, "Connection": true})
	b.WriteString("\r\n")
	return b.Bytes()
}
