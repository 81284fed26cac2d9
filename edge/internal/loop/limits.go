package loop

import "time"

const (
	// ReadBuffer is the number of bytes that a loop reads from a socket at once.
	ReadBuffer = 64 << 10
	// ResponseTimeout limits how long a request waits for work outside the loop, and how
	// long a client may take to read a response that is not a stream.
	ResponseTimeout = 60 * time.Second

	slabSize        = 256      // connections per allocation
	maxReplyBytes   = 1 << 20  // unsent bytes of a connection before the loop stops reading from it
	maxPooledBuffer = 1 << 20  // larger buffers are not reused
	maxDiskJobs     = 4        // disk jobs of a loop that are submitted and not delivered
	maxUploads      = 64 << 20 // request bodies per loop

	// A stream that accepts fewer bytes of its backlog has stalled. Unlike a socket, it lets its client ask for single bytes.
	minStreamProgress = 16 << 10
)

// The memory budget.
const (
	// Allowance is the size up to which a message, a page or a client's subscriptions are
	// not costly, so that they are served until the budget is exhausted.
	Allowance = 32 << 10

	shedAfter      = 2 * time.Second // without progress, before a costly connection is closed under pressure
	waiterBytes    = 1 << 20         // assumed for each waiter that is resumed
	maxPooledInput = 2 * ReadBuffer  // larger input buffers are not kept for small input

	overdraftShare = 4 // of the budget, by which small requests may exceed it
	responseShare  = 8 // of a full budget, which the responses of handlers may take

	unverifiedShare = 8        // Memory.Unverified is an eighth of the budget
	maxUnverified   = 32 << 20 // and at most so many bytes

	connBytes     = 384      // an idle connection with its transport
	tlsConnBytes  = 8 << 10  // the same with TLS
	pipeConnBytes = 12 << 10 // the same with a goroutine
)
