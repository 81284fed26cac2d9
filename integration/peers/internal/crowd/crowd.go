package crowd

import (
	"bytes"
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// ManyReaders is the size of the largest crowds.
const ManyReaders = 10_000

const (
	Backlog    = 4096             // connections that wait to be accepted, at every peer
	handshakes = 500              // under way at once
	Patience   = 30 * time.Second // nothing happens for so long: something is lost
)

// Crowd is many readers of one server and its publisher, on one thread: it
// waits for sockets that are readable and reads each once, so that it costs as
// little as it can of what it measures. It fails the benchmark if a reader
// misses an event, gets one twice, out of order, or of another topic.
type Crowd struct {
	b       *testing.B
	server  *Server
	publish Publishing
	kind    Kind
	poll    int
	readers []reader
	events  []unix.EpollEvent
	buf     []byte
	pending int // readers that are not welcome yet

	pub       reader
	numbers   map[int]uint64 // the last of each topic
	published int
	out       []byte
	Got       int // events that readers have received, or responses to short polls and POSTs

	sent map[record]time.Time // nil: latency is not measured
	Took rig.Latencies        // of the deliveries since TimeDeliveries
}

// publisher is the publisher's place among the readers.
const publisherID = -1

// New connects the publisher of a crowd that has no readers yet.
func New(b *testing.B, s *Server, p Publishing, k Kind) *Crowd {
	b.Helper()
	poll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		b.Fatal(err)
	}
	c := &Crowd{
		b: b, server: s, publish: p, kind: k, poll: poll,
		events: make([]unix.EpollEvent, 256), buf: make([]byte, 256<<10), numbers: make(map[int]uint64),
	}
	c.pub = reader{fd: c.dial(p.Addr, publisherID), stage: publishes}
	c.write(c.pub.fd, p.Open)
	if p.Opened != "" {
		c.pub.stage = publisherOpens
		c.Until("the publisher's connection", func() bool { return c.pub.stage == publishes })
	}
	if p.Hello != nil {
		c.write(c.pub.fd, p.Hello)
	}
	return c
}

// Gather connects readers, each to the topic that topicOf gives and behind the
// number of events there that it has had. It returns when all are subscribed;
// polls are when they have asked.
func (c *Crowd) Gather(n int, topicOf func(i int) int, after string, had uint64) {
	c.b.Helper()
	first := len(c.readers)
	c.readers = slices.Grow(c.readers, n)
	for i := range n {
		topic := topicOf(i)
		c.readers = append(c.readers, reader{topic: topic, next: had + 1, after: after})
		if c.kind == WebSocket || c.kind == SSE {
			c.pending++
		}
		r := &c.readers[first+i]
		r.fd = c.dial(c.server.Addr, first+i)
		c.write(r.fd, c.server.Open(c.kind, topic, after))
		c.Until("handshakes", func() bool { return c.pending < handshakes })
	}
	c.Until("handshakes", func() bool { return c.pending == 0 })
}

// dial opens a socket of the crowd; on loopback it is open when connect returns.
func (c *Crowd) dial(addr string, id int) int {
	c.b.Helper()
	at, err := net.ResolveTCPAddr("tcp", addr)
	if err != nil {
		c.b.Fatal(err)
	}
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		c.b.Fatal(err)
	}
	to := &unix.SockaddrInet4{Port: at.Port}
	copy(to.Addr[:], at.IP.To4())
	if err := unix.Connect(fd, to); err != nil {
		c.b.Fatalf("connect to %s: %v", c.server.Name, err)
	}
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1)
	if err := unix.EpollCtl(c.poll, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(id)}); err != nil {
		c.b.Fatal(err)
	}
	return fd
}

func (c *Crowd) write(fd int, b []byte) {
	c.b.Helper()
	for len(b) > 0 {
		n, err := unix.Write(fd, b)
		if err != nil {
			c.b.Fatalf("write to %s: %v", c.server.Name, err)
		}
		b = b[n:]
	}
}

// Until reads until done says so.
func (c *Crowd) Until(what string, done func() bool) {
	c.b.Helper()
	for deadline := time.Now().Add(Patience); !done(); {
		if !c.turn(Patience) || time.Now().After(deadline) {
			c.b.Fatalf("%s: nothing came for %v, waiting for %s; %d of %d readers subscribed, %d events got",
				c.server.Name, Patience, what, len(c.readers)-c.pending, len(c.readers), c.Got)
		}
	}
}

// turn reads what is readable; false if nothing was within the timeout.
func (c *Crowd) turn(timeout time.Duration) bool {
	c.b.Helper()
	n, err := unix.EpollWait(c.poll, c.events, int(timeout.Milliseconds()))
	if err != nil && err != unix.EINTR {
		c.b.Fatal(err)
	}
	for _, e := range c.events[:max(n, 0)] {
		r := &c.pub
		if e.Fd != publisherID {
			r = &c.readers[e.Fd]
		}
		n, err := unix.Read(r.fd, c.buf)
		if err != nil || n == 0 {
			c.b.Fatalf("%s: connection %d of %s ended: %v", c.server.Name, e.Fd, c.kind, err)
		}
		c.take(r, c.buf[:n])
	}
	return n != 0
}

// TimeDeliveries adds the latency of each later delivery to Took. No event may be in flight.
func (c *Crowd) TimeDeliveries() { c.sent = map[record]time.Time{} }

// PublishEvents publishes an event to each of the topics, in one write.
func (c *Crowd) PublishEvents(topics []int) {
	c.b.Helper()
	events := make([][]byte, len(topics))
	for i, t := range topics {
		c.numbers[t]++
		events[i] = AppendEvent(nil, t, c.numbers[t])
		if c.sent != nil {
			c.sent[record{t, c.numbers[t]}] = time.Now()
		}
	}
	c.out = c.publish.AppendAll(c.out[:0], topics, events)
	c.write(c.pub.fd, c.out)
	c.published += len(topics)
}

// Rest waits until the server has nearly nothing to do any more.
func (c *Crowd) Rest() {
	c.b.Helper()
	const little = time.Millisecond // between two asks, which are 20 ms apart
	var last time.Duration          // so that the first ask is never enough
	rig.Wait(c.b, c.server.Name+" to rest", func() error {
		used := c.server.Clock(c.b) - last
		last += used
		if used > little {
			return fmt.Errorf("it used %v", used)
		}
		return nil
	})
}

// checkRefused fails if the server answered a publish with a refusal.
func (c *Crowd) checkRefused(answer []byte) {
	c.b.Helper()
	if refused := c.publish.Refused; refused != "" && bytes.Contains(answer, []byte(refused)) {
		c.b.Fatalf("%s refused a publish: %.300s", c.server.Name, answer)
	}
}

// Leave resets all connections, so that none lingers, and waits until the
// server has seen it.
func (c *Crowd) Leave() {
	c.b.Helper()
	for _, r := range append(c.readers, c.pub) {
		_ = unix.SetsockoptLinger(r.fd, unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1})
		_ = unix.Close(r.fd)
	}
	_ = unix.Close(c.poll)
	c.server.settle(c.b)
}

// OneTopic and OwnTopic assign topics in [Crowd.Gather].
func OneTopic(int) int { return 0 }

func OwnTopic(i int) int { return i }

// FirstPlace publishes an event to a topic, and returns the place after it.
func (c *Crowd) FirstPlace(topic int) (place string) {
	c.b.Helper()
	c.Rest()                           // so that nothing that was published before is under way
	before, _ := c.server.Where(topic) // fails on some servers if the topic is new
	c.PublishEvents([]int{topic})
	c.Rest()
	rig.Wait(c.b, "the first event", func() (err error) {
		if place, err = c.server.Where(topic); err == nil && place == before {
			return rig.ErrNone // a server that waits for the disk also rests
		}
		return err
	})
	return place
}

// AnswersFor keeps a crowd of polls or POSTs asking for a while.
func (c *Crowd) AnswersFor(span time.Duration) {
	c.b.Helper()
	deadline := time.Now().Add(span)
	c.Until("answers", func() bool { return time.Now().After(deadline) })
}
