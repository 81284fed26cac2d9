package netpoll

import "time"

const (
	maxVectors   = 64               // buffers in one write
	pipeBuffer   = 16 << 10         // read buffer of a connection that has its own goroutine
	pipeIdle     = 512              // the same while the connection is idle
	maxPipeWrite = 64 << 10         // bytes that it copies for one write; the rest stays in the loop's backlog
	maxTLSWrite  = 64 << 10         // bytes that TLS encrypts for one write
	minTLSWrite  = 1 << 10          // the same while the loop's sockets have not accepted MaxLoopQueued encrypted bytes
	quietTurns   = 4                // that a loop takes in a row without notifying the Go scheduler
	maxUnsent    = 128 << 10        // unsent bytes that the kernel queues for a socket
	keepAlive    = 60 * time.Second // between two TCP keep-alive probes
)

const (
	MaxLoopQueued = 64 << 20        // unsent bytes of all connections of a loop
	CloseTimeout  = 5 * time.Second // for the client to close its side of a connection
)
