package crowd

import (
	"bytes"
	"strconv"
	"time"
)

// stage is what a connection waits for.
type stage uint8

const (
	awaitsHead    stage = iota // of an HTTP response
	awaitsWelcome              // the answer to hello
	awaitsEvents
	awaitsBody     // of a long poll or a POST
	publisherOpens // the answer to a publisher's first words
	publishes
)

// reader is one connection of a crowd.
type reader struct {
	fd      int
	topic   int
	next    uint64 // the number of the event that must come next
	stage   stage
	chunked bool
	length  int    // of the body
	after   string // where the reader stands
	tail    []byte // of what came, not understood yet
	part    []byte // a record whose end has not come
}

// take takes what a connection has read.
func (c *Crowd) take(r *reader, b []byte) {
	if len(r.tail) > 0 {
		r.tail = append(r.tail, b...)
		b = r.tail
	}
	for len(b) > 0 {
		n := c.step(r, b)
		if n == 0 {
			break
		}
		b = b[n:]
	}
	if len(b) == 0 {
		r.tail = nil
		return
	}
	r.tail = append(r.tail[:0], b...)
}

// step understands what b begins with, and says how much that is; 0 asks for more.
func (c *Crowd) step(r *reader, b []byte) int {
	switch {
	case r.stage == publisherOpens && bytes.Contains(b, []byte(c.publish.Opened)):
		r.stage = publishes
		return len(b)
	case r.stage == publisherOpens:
		return 0
	case r.stage == publishes && c.publish.Opened == HeadEnd:
		return c.frame(r, b)
	case r.stage == publishes:
		c.checkRefused(b)
		return len(b)
	case r.stage == awaitsHead:
		return c.head(r, b)
	case r.stage == awaitsBody:
		return c.body(r, b)
	case c.kind == WebSocket:
		return c.frame(r, b)
	case r.chunked:
		return c.chunk(r, b)
	}
	c.text(r, b)
	return len(b)
}

// head takes a response's status line and headers.
func (c *Crowd) head(r *reader, b []byte) int {
	end := bytes.Index(b, []byte("\r\n\r\n"))
	if end < 0 {
		return 0
	}
	head := b[:end]
	if status := HeaderField(head, "HTTP/1.1 "); !bytes.HasPrefix(status, []byte(statuses[c.kind])) {
		c.b.Fatalf("%s: a reader got %.500s", c.server.Name, b)
	}
	switch c.kind {
	case ShortPoll:
		c.Got++
		c.write(r.fd, c.server.Open(c.kind, r.topic, r.after))
		return end + 4
	case LongPoll, Post:
		r.stage = awaitsBody
		r.length, _ = strconv.Atoi(string(HeaderField(head, "Content-Length: ")))
		r.after = c.server.Place(head)
		return end + 4
	case SSE:
		r.chunked = bytes.Contains(head, []byte("chunked"))
	case WebSocket:
		if c.server.Hello != nil {
			c.write(r.fd, c.server.Hello(r.topic, r.after))
		}
	}
	if r.stage = awaitsWelcome; c.server.Welcome[c.kind] == "" {
		c.welcome(r)
	}
	return end + 4
}

// statuses are those of what is wanted. Short polls ask for what is not there.
var statuses = map[Kind]string{WebSocket: "101", SSE: "200", LongPoll: "200", ShortPoll: "304", Post: "20"}

// HeaderField is what stands behind name in its line.
func HeaderField(head []byte, name string) []byte {
	_, value, _ := bytes.Cut(head, []byte(name))
	value, _, _ = bytes.Cut(value, []byte("\r\n"))
	return value
}

func (c *Crowd) welcome(r *reader) {
	r.stage = awaitsEvents
	c.pending--
}

// frame takes a WebSocket's.
func (c *Crowd) frame(r *reader, b []byte) int {
	opcode, payload, n := NextFrame(b)
	switch {
	case n == 0:
		return 0
	case opcode == OpPing:
		c.write(r.fd, AppendFrame(nil, OpPong, payload))
		return n
	case opcode == opClose:
		c.b.Fatalf("%s closed a WebSocket: %q", c.server.Name, payload)
	case r == &c.pub:
		c.checkRefused(payload)
		return n
	}
	c.text(r, payload)
	return n
}

// chunk takes one of HTTP's chunked coding.
func (c *Crowd) chunk(r *reader, b []byte) int {
	line, _, ok := bytes.Cut(b, []byte("\r\n"))
	if !ok {
		return 0
	}
	size, err := strconv.ParseUint(string(line), 16, 32)
	if err != nil {
		c.b.Fatalf("%s: a bad chunk: %.200q", c.server.Name, b)
	}
	begin := len(line) + 2
	if end := begin + int(size) + 2; len(b) >= end {
		c.text(r, b[begin:end-2])
		return end
	}
	return 0
}

// body takes the answer to a long poll or a POST, and sends the next one.
func (c *Crowd) body(r *reader, b []byte) int {
	if len(b) < r.length {
		return 0
	}
	n := r.length
	if c.kind == Post {
		c.Got++
	} else {
		c.text(r, b[:n])
	}
	r.stage = awaitsHead
	c.write(r.fd, c.server.Open(c.kind, r.topic, r.after))
	return n
}

// text looks for events.
func (c *Crowd) text(r *reader, b []byte) {
	if r.stage == awaitsWelcome && bytes.Contains(b, []byte(c.server.Welcome[c.kind])) {
		c.welcome(r)
	}
	if len(r.part) > 0 {
		b = append(r.part, b...)
		r.part = nil
	}
	for {
		e, rest, ok := nextRecord(b)
		if !ok {
			if len(rest) > 0 {
				r.part = append([]byte(nil), rest...)
			}
			return
		}
		if e.topic != r.topic || e.number != r.next {
			c.b.Fatalf("%s: a reader of topic %d got event %d of topic %d, want %d", c.server.Name, r.topic, e.number, e.topic, r.next)
		}
		if c.sent != nil {
			c.Took = append(c.Took, time.Since(c.sent[e]))
		}
		r.next++
		c.Got++
		b = rest
	}
}
