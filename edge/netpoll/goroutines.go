package netpoll

import (
	"cmp"
	"errors"
	"io"
	"net"
	"sync"
	"time"
)

// goroutinePoller is a poller with a goroutine for each connection, which reads, and
// another one while there is data to write. It is for connections that are not sockets,
// for systems without epoll, and for tests in fake time. A [requestStream] needs no reader.
type goroutinePoller struct {
	woken chan struct{} // capacity 1

	mu    sync.Mutex // guards what follows, and the fields of each pipe
	pipes map[int32]*pipe
	last  int32
	ready []*pipe // may have events for the loop
	group sync.WaitGroup
}

// pipe is one connection. Its goroutine reads into a buffer, and reads on when the loop
// has taken all data from the buffer.
type pipe struct {
	conn  net.Conn
	key   uint64
	more  chan struct{}  // capacity 1: tells the goroutine to read on
	tasks sync.WaitGroup // its goroutines

	in              []byte // read, and not taken by the loop yet
	readErr         error
	writing         bool
	writeErr        error
	read            bool // which events the loop needs
	write           bool
	queued          bool // it is in ready
	gone            bool // closed or released
	closeWriteAfter bool // CloseWrite was called during a write
	closeAfter      bool // Close was called during a write
}

// NewGoroutinePoller returns a poller for connections of any kind.
func NewGoroutinePoller() *goroutinePoller {
	return &goroutinePoller{woken: make(chan struct{}, 1), pipes: map[int32]*pipe{}}
}

func (p *goroutinePoller) Wake() {
	select {
	case p.woken <- struct{}{}:
	default: // it is being woken already
	}
}

func (p *goroutinePoller) Wait(events []Event, until time.Time, block bool) []Event {
	before := len(events)
	if events = p.collect(events); len(events) > before || !block {
		return events
	}
	var expired <-chan time.Time
	if !until.IsZero() {
		wait := time.Until(until)
		if wait <= 0 {
			return events
		}
		t := time.NewTimer(wait)
		defer t.Stop()
		expired = t.C
	}
	select {
	case <-p.woken:
	case <-expired:
	}
	return p.collect(events)
}

// collect appends the events of ready connections. Like a level-triggered epoll, it
// reports them again until they are handled.
func (p *goroutinePoller) collect(events []Event) []Event {
	p.mu.Lock()
	defer p.mu.Unlock()
	kept := p.ready[:0]
	for _, c := range p.ready {
		if c.gone { // closed or released
			c.queued = false
			continue
		}
		e := Event{Key: c.key, Writable: c.write && !c.writing, HungUp: c.writeErr != nil}
		e.Readable = c.read && (len(c.in) > 0 || c.readErr != nil || e.HungUp)
		if c.queued = e.Readable || e.Writable || e.HungUp; c.queued {
			events, kept = append(events, e), append(kept, c)
		}
	}
	clear(p.ready[len(kept):])
	p.ready = kept
	return events
}

// tell makes the loop look at a connection. The caller holds p.mu.
func (p *goroutinePoller) tell(c *pipe) {
	if !c.queued && !c.gone {
		c.queued = true
		p.ready = append(p.ready, c)
	}
	p.Wake()
}

func (p *goroutinePoller) Add(in Incoming, key uint64) (int32, error) {
	if in.Conn == nil {
		return 0, errors.New("a file descriptor needs epoll")
	}
	c := &pipe{conn: in.Conn, key: key, more: make(chan struct{}, 1), read: true}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.last++
	p.pipes[p.last] = c
	if s, ok := in.Conn.(requestStream); ok {
		c.in = s.TakeRequest(func() { p.endInput(c) })
		p.tell(c)
	} else {
		p.spawn(c, func() { p.reader(c) })
	}
	return p.last, nil
}

// requestStream is a connection whose whole input is known, so it needs no goroutine or buffer for reading.
type requestStream interface {
	TakeRequest(ended func()) []byte
}

func (p *goroutinePoller) endInput(c *pipe) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c.readErr = io.EOF
	p.tell(c)
}

func (p *goroutinePoller) spawn(c *pipe, f func()) {
	p.group.Add(1)
	c.tasks.Go(func() {
		defer p.group.Done()
		f()
	})
}

func (p *goroutinePoller) reader(c *pipe) {
	buf := make([]byte, pipeIdle)
	for {
		n, err := c.conn.Read(buf)
		if n == 0 && err == nil {
			continue
		}
		p.mu.Lock()
		c.in, c.readErr = buf[:n], err
		p.tell(c)
		p.mu.Unlock()
		if err != nil {
			return
		}
		if _, open := <-c.more; !open {
			return
		}
		switch {
		case n == len(buf) && n < pipeBuffer:
			buf = make([]byte, pipeBuffer) // there is probably more data
		case n <= pipeIdle && len(buf) > pipeIdle:
			buf = make([]byte, pipeIdle)
		}
	}
}

func (p *goroutinePoller) SetInterest(fd int32, _ uint64, read, write bool) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.pipes[fd]
	c.read, c.write = read, write
	p.tell(c)
	return nil
}

func (p *goroutinePoller) Read(fd int32, b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.pipes[fd]
	if len(c.in) == 0 {
		switch c.readErr {
		case nil:
			return 0, cmp.Or(c.writeErr, ErrWouldBlock)
		case io.EOF:
			return 0, nil
		}
		return 0, c.readErr
	}
	n := copy(b, c.in)
	if c.in = c.in[n:]; len(c.in) == 0 && c.readErr == nil {
		c.in = nil // frees the request of a requestStream
		c.more <- struct{}{}
	}
	return n, nil
}

func (p *goroutinePoller) Write(fd int32, bufs [][]byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.pipes[fd]
	switch {
	case c.writeErr != nil:
		return 0, c.writeErr
	case c.writing:
		return 0, ErrWouldBlock
	}
	var out []byte
	var err error
	for _, b := range bufs {
		if room := maxPipeWrite - len(out); len(b) > room {
			b, err = b[:room], ErrWouldBlock
		}
		out = append(out, b...)
	}
	c.writing = true
	p.spawn(c, func() { p.writer(c, out) })
	return len(out), err
}

func (p *goroutinePoller) writer(c *pipe, out []byte) {
	_, err := c.conn.Write(out)
	p.mu.Lock()
	c.writing, c.writeErr = false, err
	last, over := c.closeWriteAfter, c.closeAfter
	p.tell(c)
	p.mu.Unlock()
	if last {
		CloseWrite(c.conn)
	}
	if over {
		_ = c.conn.Close()
	}
}

func (p *goroutinePoller) Peer(fd int32) net.Addr {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c := p.pipes[fd]; c != nil {
		return c.conn.RemoteAddr()
	}
	return nil
}

func (p *goroutinePoller) CloseWrite(fd int32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.pipes[fd]
	if c.closeWriteAfter = true; !c.writing {
		p.spawn(c, func() { CloseWrite(c.conn) }) // on a goroutine, because TLS writes then, which may block
	}
}

// CloseWrite closes the sending side of a connection, if it supports that.
func CloseWrite(c net.Conn) {
	if h, ok := c.(interface{ CloseWrite() error }); ok {
		_ = h.CloseWrite()
	}
}

func (p *goroutinePoller) Close(fd int32) {
	c := p.forget(fd)
	if c == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.closeAfter = c.writing; c.closeAfter { // first finish the write, as a socket does
		_ = c.conn.SetDeadline(time.Now().Add(CloseTimeout))
		return
	}
	p.spawn(c, func() { _ = c.conn.Close() })
}

func (p *goroutinePoller) Release(fd int32) (net.Conn, error) {
	c := p.forget(fd)
	_ = c.conn.SetReadDeadline(time.Unix(1, 0)) // ends a read that has begun
	return &released{Conn: c.conn, pipe: c}, nil
}

// released is a connection that a loop has released. Read first returns data that the
// goroutine has read already.
type released struct {
	net.Conn
	pipe *pipe
	once sync.Once
}

func (r *released) Read(b []byte) (int, error) {
	r.settle()
	if len(r.pipe.in) > 0 {
		n := copy(b, r.pipe.in)
		r.pipe.in = r.pipe.in[n:]
		return n, nil
	}
	return r.Conn.Read(b)
}

func (r *released) Write(b []byte) (int, error) {
	r.settle()
	return r.Conn.Write(b)
}

func (r *released) settle() {
	r.once.Do(func() {
		r.pipe.tasks.Wait()
		_ = r.Conn.SetReadDeadline(time.Time{})
	})
}

// CloseWrite closes the sending side, after the loop's last write.
func (r *released) CloseWrite() error {
	r.settle()
	CloseWrite(r.Conn)
	return nil
}

func (r *released) SetReadDeadline(t time.Time) error {
	r.settle()
	return r.Conn.SetReadDeadline(t)
}

func (r *released) SetDeadline(t time.Time) error {
	r.settle()
	return r.Conn.SetDeadline(t)
}

func (p *goroutinePoller) forget(fd int32) *pipe {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.pipes[fd]
	if c != nil {
		delete(p.pipes, fd)
		c.gone = true
		close(c.more)
	}
	return c
}

func (p *goroutinePoller) End() { p.group.Wait() }
