package h2

import (
	"time"

	"github.com/pushd/pushd/edge/http1"
)

// Constants of the protocol.
const (
	frameHeaderBytes = 9
	maxFrameBytes    = 16 << 10 // the default, which is kept in both directions
	defaultWindow    = 1<<16 - 1
	maxWindow        = 1<<31 - 1
	maxStreamID      = 1<<31 - 1
	headerTableBytes = 4096 // the default
)

// What a client may send.
const (
	maxStreams     = 250            // open ones
	maxLiveStreams = 2 * maxStreams // with those that have ended, but whose jobs still run
	maxResetIDs    = maxStreams     // streams that the node has reset, and whose late frames it ignores
	maxSettings    = 100            // in one frame

	maxHeaderBytes = http1.MaxHeaderBytes + 10*32 // decoded, with 32 per field; as net/http allows
	maxBlockBytes  = 2 * maxHeaderBytes           // of a header block's frames
	maxBlockFrames = 64                           // HEADERS and its CONTINUATIONs

	streamWindow = 1 << 20          // unread body bytes of a stream
	connWindow   = 2 * streamWindow // and of a connection: one unread body leaves room for the others
	refundBytes  = 32 << 10         // read bytes for which a WINDOW_UPDATE is sent

	maxUnreadReplies = 32 << 10 // bytes of control frames behind a full socket
	replyBytes       = 100      // what each write of them adds to a backlog
)

// A connection's credit, in points. A frame that serves no request costs one. Without credit, a connection accepts no
// more requests. With a debt of creditBurst, it is closed.
const (
	creditBurst     = 10_000
	creditPerSecond = 1_000   // up to creditBurst
	maxCredit       = 100_000 // with what responses have earned

	costlyFrame   = 10          // SETTINGS, a stream error, an oversized head, or an early reset
	earlyReset    = time.Second // the age below which a stream without a response is reset early
	bytesPerPoint = 4 << 10     // of a header block, and of a response that was encoded and not sent

	frameReward    = 4   // for a frame of a response, which the client may acknowledge
	bytesPerReward = 128 // and a point for so many of its bytes; a frame that a window cuts to fewer earns nothing
)

// Shares of the loop and of the socket.
const (
	workPerTurn  = 128 << 10     // bytes of decoded headers, after which other connections are served
	frameWork    = 256           // what any frame counts as
	requestWork  = 8 << 10       // what a request counts as, since its response may be encoded in the same turn
	blockWork    = 4             // what a byte of a header block counts as
	turnBytes    = maxFrameBytes // that a stream writes while others wait
	flushBytes   = 32 << 10      // that are collected before the socket is tried
	maxNames     = 256           // header names whose other spelling is cached
	maxNameBytes = 64

	goAwayTimeout = time.Second // for requests that crossed the first GOAWAY, and for the client to close after the last
)

// Estimates for the memory budget.
const (
	connBytes      = 4 << 10  // mostly the client's header table
	streamBytes    = 1 << 10  // an idle stream with its transport
	jobBytes       = 8 << 10  // a goroutine that works for a stream
	firstReadBytes = 32 << 10 // the most that a handler allocates before a body arrives

	// While the node sheds load, so much of each kind may wait for a client that has made no progress within that time.
	sheddingBytes  = 256 << 10
	progressWithin = 2 * time.Second
)
