// Package edgetest has the fakes that the tests of the edge's layers share: an event loop
// that a test runs turn by turn, its sockets, a log in memory, a catalog for a real broker,
// and the frames of an HTTP/2 client.
package edgetest

import (
	"bytes"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/pushd/pushd/edge/internal/loop"
	"github.com/pushd/pushd/edge/limits"
	"github.com/pushd/pushd/edge/netpoll"
)

// MemoryBytes is the memory budget of a loop from NewLoop.
const MemoryBytes = 64 << 20

// Loop is an event loop whose turns never block.
type Loop struct {
	*loop.Loop
	Work func() (more bool) // the worker's turn, for a loop from NewLoop; optional

	sockets poller
	tasks   sync.WaitGroup
	more    bool
}

// NewLoop returns a loop without higher layers. What it logs, such as a panic, goes to log.
func NewLoop(log func(...any)) *Loop {
	l := &Loop{}
	l.Loop = loop.New(loop.NewGroup(loop.Options{
		Log: slog.New(slog.NewTextHandler(logFunc(log), nil)), Limiter: &limits.Conns{}, Tasks: &l.tasks, MemoryBytes: MemoryBytes,
		Worker: func(*loop.Loop) loop.Worker { return worker{l} },
	}), &l.sockets)
	return l
}

// LoopOf returns a loop with the worker of a group.
func LoopOf(g *loop.Group) *Loop {
	l := &Loop{}
	l.Loop = loop.New(g, &l.sockets)
	return l
}

type logFunc func(...any)

func (f logFunc) Write(b []byte) (int, error) {
	f(string(b))
	return len(b), nil
}

type worker struct{ loop *Loop }

func (worker) Accept(*loop.Conn) {}

func (w worker) Turn() bool {
	w.loop.more = w.loop.Work != nil && w.loop.Work()
	return w.loop.more
}

// Settle runs turns, and waits for their jobs, until a turn has had nothing to do.
func (l *Loop) Settle() {
	for {
		l.tasks.Wait()
		if l.Turn(); l.sockets.idle && !l.more {
			return
		}
	}
}

// Dial adds a connection.
func (l *Loop) Dial() *Client {
	c := &Client{reads: true}
	l.sockets.clients = append(l.sockets.clients, c)
	c.Conn = l.Accept(netpoll.Incoming{})
	return c
}

// Preload passes input to a connection's handler outside of a turn, so that the tasks that
// the handler posts wait for the next one.
func (l *Loop) Preload(c *Client, input string) {
	c.Input = input
	c.Conn.Receive()
}

// Client is the far end of a connection.
type Client struct {
	Conn   *loop.Conn
	Input  string // what the loop reads next
	Got    string // what the loop has written
	Writes int
	EOF    bool // the loop has closed its sending side

	Slow   bool // the socket accepts one byte per write
	Full   bool // the same, and it never reports room
	Broken bool // writes fail

	key           uint64
	reads, writes bool // the loop's interest
}

type poller struct {
	netpoll.Poller
	clients []*Client // by descriptor
	idle    bool      // the last Wait would have slept
}

func (p *poller) Add(_ netpoll.Incoming, key uint64) (int32, error) {
	fd := len(p.clients) - 1
	p.clients[fd].key = key
	return int32(fd), nil
}

func (p *poller) Wait(events []netpoll.Event, _ time.Time, block bool) []netpoll.Event {
	for _, c := range p.clients {
		if e := (netpoll.Event{Key: c.key, Readable: c.reads && c.Input != "", Writable: c.writes && !c.Full}); e.Readable || e.Writable {
			events = append(events, e)
		}
	}
	p.idle = block && len(events) == 0
	return events
}

func (p *poller) Write(fd int32, bufs [][]byte) (n int, err error) {
	c := p.clients[fd]
	if c.Writes++; c.Broken {
		return 0, net.ErrClosed
	}
	b := bytes.Join(bufs, nil)
	if (c.Slow || c.Full) && len(b) > 1 {
		b, err = b[:1], netpoll.ErrWouldBlock
	}
	c.Got += string(b)
	return len(b), err
}

func (p *poller) Read(fd int32, b []byte) (int, error) {
	c := p.clients[fd]
	n := copy(b, c.Input)
	c.Input = c.Input[n:]
	return n, nil
}

func (p *poller) SetInterest(fd int32, _ uint64, read, write bool) error {
	p.clients[fd].reads, p.clients[fd].writes = read, write
	return nil
}

func (p *poller) CloseWrite(fd int32) { p.clients[fd].EOF = true }
func (p *poller) Close(fd int32)      { _ = p.SetInterest(fd, 0, false, false) }
func (*poller) Peer(int32) net.Addr   { return nil }
func (*poller) Wake()                 {}

// Pass runs the loop tick by tick for a duration. It needs fake time.
func (l *Loop) Pass(d time.Duration) {
	const tick = 250 * time.Millisecond
	for range d / tick {
		<-time.After(tick)
		l.Settle()
	}
}
