package loop

import (
	"time"

	"github.com/pushd/pushd/edge/limits"
	"github.com/pushd/pushd/protocol"
)

// streamFD is the descriptor of a connection that is a [Stream].
const streamFD = -1

// Socket is the input and output of a [Stream]. Its methods are those of a [netpoll.Poller], except that Read
// reports the end of the input only once, and that this does not mean that the client is leaving.
type Socket interface {
	Read(b []byte) (int, error)
	Write(bufs [][]byte) (int, error)
	CloseWrite()
	Close()
}

// Stream takes the place of a socket for a connection that travels inside another one of the same loop.
type Stream interface {
	Socket
	// Watch sets whether the loop needs to know when the stream is readable and writable.
	Watch(read, write bool)
	// Ready is called once after each [Conn.Notify].
	Ready() Readiness
	// AwaitsTurn reports whether only other streams, which the client has read within a duration, keep it from writing.
	AwaitsTurn(time.Duration) bool
	// AddJobs counts the connection's jobs, which may outlast it.
	AddJobs(n int)
}

// Readiness is what a [Stream] needs the loop to do.
type Readiness struct {
	Readable, Writable bool
	Ended              bool            // close the connection
	Rejected           *protocol.Error // abort its input; see [Aborter]
}

// AddStream adds a stream as a connection. The caller sets its handler, and charges its memory.
func (l *Loop) AddStream(s Stream, from *limits.Client) *Conn {
	c := l.newConn()
	l.count.Add(-1) // it has no socket
	if missing := len(l.timers.Due) - len(l.streams); missing > 0 {
		l.streams = append(l.streams, make([]Stream, missing)...)
	}
	c.fd, c.Client, l.streams[c.id.Slot] = streamFD, from, s
	return c
}

// IsStream reports whether the connection was added by [Loop.AddStream].
func (c *Conn) IsStream() bool { return c.fd == streamFD }

func (c *Conn) stream() Stream { return c.loop.streams[c.id.Slot] }

// Notify makes the loop call [Stream.Ready] in a later task, so that no handler runs inside another one.
func (c *Conn) Notify() { c.loop.notified = append(c.loop.notified, c.id) }

// serveStreams serves the streams that have been notified. Those that are notified meanwhile wait for the next turn.
func (l *Loop) serveStreams() {
	due := len(l.notified)
	for i := range due {
		if c := l.Find(l.notified[i]); c != nil {
			l.Guard(c.id, c.serveStream)
		}
	}
	l.notified = l.notified[:copy(l.notified, l.notified[due:])]
}

func (c *Conn) serveStream() {
	r := c.stream().Ready()
	if r.Ended {
		c.Close()
		return
	}
	if r.Rejected != nil {
		c.loop.reclaimer.abort(c, r.Rejected)
	}
	if r.Writable && c.backlog != nil {
		c.drainBacklog()
	}
	if r.Readable && !c.Closed() && !c.paused {
		c.Receive()
	}
}

func (c *Conn) read(b []byte) (int, error) {
	if c.IsStream() {
		return c.stream().Read(b)
	}
	return c.loop.poll.Read(c.fd, b)
}

func (c *Conn) write(bufs [][]byte) (int, error) {
	if c.IsStream() {
		return c.stream().Write(bufs)
	}
	return c.loop.poll.Write(c.fd, bufs)
}

func (c *Conn) closeWrite() {
	if c.IsStream() {
		c.stream().CloseWrite()
	} else {
		c.loop.poll.CloseWrite(c.fd)
	}
}
