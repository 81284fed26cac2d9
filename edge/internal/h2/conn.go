package h2

import (
	"errors"
	"slices"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/pushd/pushd/edge/internal/loop"
	"github.com/pushd/pushd/edge/limits"
	"github.com/pushd/pushd/protocol"
)

// conn is the [loop.Handler] of an HTTP/2 connection.
type conn struct {
	server  *Server
	raw     *loop.Conn // must not be used once ending is closed
	decoder *hpack.Decoder
	client  *limits.Client // of its streams; nil before the first

	streams  []*stream // the open ones; the one that has not written for longest is first
	resetIDs []uint32  // the last streams that the node has reset
	forgotID uint32    // the highest one that has left that list
	live     int32     // streams that are open, or still have a connection or a job
	getJobs  int32     // the jobs of those that are GET or HEAD requests
	lastID   uint32    // the highest stream that the client has opened
	servedID uint32    // the highest one that the node has accepted

	inflow        inflow
	window        int32 // bytes that the client accepts
	initialWindow int32 // the same for a new stream

	written    int32         // bytes of DATA since progressAt
	progressAt time.Duration // the uptime at which a turn's worth of them was last complete
	receivedAt time.Duration // the uptime at which a part of a request's body last arrived

	credit  credit
	work    int32         // since the last yield; see workPerTurn
	replies int32         // bytes that were added to the present backlog
	since   time.Duration // the uptime at which the present wait began; see rearm

	greeting greeting
	ending   ending
	partial  partial
	flooded  bool // it has been counted for excessive frames
	holds    bool // a drain waits for it
}

// greeting is how much of its preface the client has sent (RFC 9113 §3.4).
type greeting uint8

const (
	awaitsPreface greeting = iota
	awaitsSettings
	greeted
)

// partial is the kind of incomplete frame that is buffered.
type partial uint8

const (
	noPartial partial = iota
	partialUnverified
	partialFrame
	partialData
)

// Consume implements [loop.Handler].
func (c *conn) Consume(b []byte) int {
	if c.work >= workPerTurn {
		c.yield()
		return 0
	}
	n, err := c.measure(b)
	if c.trackPartial(b, n == 0 && err == nil); c.partial != noPartial {
		return 0
	}
	if err == nil {
		c.work += frameWork
		err = c.receive(b[:n])
	}
	if e, ok := errors.AsType[http2.StreamError](err); ok {
		err = c.streamFailed(e)
	}
	if code, ok := errors.AsType[http2.ConnectionError](err); ok {
		c.fail(http2.ErrCode(code))
		return len(b)
	}
	c.server.output.flushIfFull()
	return n
}

// yield leaves the rest of the input for a later task, so that other connections do not wait too long.
func (c *conn) yield() {
	c.work = 0
	c.raw.Pause()
	if c.ending != closed {
		c.raw.Loop().PostFor(c.raw.ID(), c.raw.Unpause)
	}
}

// measure returns the length of the preface, frame or header block at the start of b, 0 if it is incomplete.
func (c *conn) measure(b []byte) (int, error) {
	if c.greeting != awaitsPreface {
		return measure(b)
	}
	switch n := min(len(b), len(http2.ClientPreface)); {
	case string(b[:n]) != http2.ClientPreface[:n]:
		return 0, errProtocol
	case n == len(http2.ClientPreface):
		return n, nil
	}
	return 0, nil
}

// trackPartial limits the time and memory of an incomplete frame. One frame of a connection with streams is not
// unverified input, or strangers could end those streams by filling the pool. Its buffer may be large, so it is shed
// like a large message.
func (c *conn) trackPartial(b []byte, incomplete bool) {
	is := partialFrame
	switch {
	case !incomplete:
		is = noPartial
	case len(c.streams) == 0, len(b) > frameHeaderBytes+maxFrameBytes:
		is = partialUnverified
	case len(b) >= frameHeaderBytes && frameType(b) == http2.FrameData:
		is = partialData
	}
	if c.partial != is && c.partial != noPartial {
		c.raw.Receiving(0, 0)
	}
	switch c.partial = is; is {
	case partialUnverified:
		c.raw.ReceivingUnverified(len(b), c.server.options.HeadTimeout)
	case partialFrame:
		c.raw.Receiving(loop.Allowance+len(b), c.server.options.HeadTimeout)
	case partialData:
		c.raw.Receiving(loop.Allowance+len(b), c.server.options.BodyTimeout)
	}
}

// AbortInput implements [loop.Aborter].
func (c *conn) AbortInput(reason *protocol.Error) {
	if reason == nil {
		c.server.options.Metrics.Reached.Add(limits.Handshake)
	}
	c.close(http2.ErrCodeEnhanceYourCalm)
}

// Handle implements [loop.Handler].
func (c *conn) Handle(e loop.Event) {
	switch e {
	case loop.EOF:
		c.close(http2.ErrCodeNo)
	case loop.Blocked:
		c.replies = 0
		c.raw.ExpireAfter(c.patience())
	case loop.Flushed:
		if c.finished() && c.holds {
			c.since = c.server.now()
		}
		c.rearm()
		c.wakeWriters()
	case loop.Deadline:
		c.expired()
	case loop.Released:
		c.release()
	}
}

// spend returns an error if the client's debt is too high. Before that, the connection only stops accepting requests:
// it may be a proxy's, whose other users keep their streams.
func (c *conn) spend(points int) error {
	switch left := c.credit.spend(int64(points), c.server.now()); {
	case left < -creditBurst:
		return errExcessive
	case left < 0:
		c.countFlood()
		c.stopAccepting()
	}
	return nil
}

// spendGently charges for a response that was abandoned, or a request that was refused at its start. Many can end at
// once, so that never closes the connection: it is enough that no further requests are accepted.
func (c *conn) spendGently(points int) {
	if c.ending < refusing {
		_ = c.spend(min(points, creditBurst/2)) // it had no debt
	}
}

func (c *conn) countFlood() {
	if !c.flooded {
		c.flooded = true
		c.server.options.Metrics.Floods.Add(1)
	}
}

// progress counts bytes of DATA frames.
func (c *conn) progress(n int) {
	if c.written += int32(n); c.written >= turnBytes {
		c.written, c.progressAt = 0, c.server.now()
	}
}

// frames returns the framer that writes to this connection.
func (c *conn) frames() *http2.Framer { return c.server.output.framerOf(c) }

// send writes frames to the socket. Only control frames are added to a backlog, so a client that provokes many
// and reads none loses its connection.
func (c *conn) send(vector *[1][]byte) {
	frames := vector[0]
	if c.ending != closed {
		c.raw.Flush() // a cork would hide a full socket from the streams
	}
	if c.ending == closed {
		return
	}
	if c.raw.Backlog() > 0 {
		if c.replies += int32(len(frames) + replyBytes); c.replies > maxUnreadReplies {
			c.countFlood()
			c.raw.Close()
			return
		}
	}
	if n, err := c.raw.Write(vector[:]); err == nil && n < len(frames) {
		c.raw.Queue(slices.Clone(frames[n:])) // unlike Send, also without memory: the rest is small, and all streams depend on it
	}
}

// refund gives bytes of DATA frames back to the connection's window.
func (c *conn) refund(n int) {
	if increment := c.inflow.refund(n); increment > 0 && c.ending != closed {
		_ = c.frames().WriteWindowUpdate(0, increment)
	}
}
