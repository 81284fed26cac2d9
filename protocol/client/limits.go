package client

import (
	"time"

	"github.com/pushd/pushd/protocol"
)

const (
	webhookTolerance = 5 * time.Minute // a signature's age, and its clock's error

	defaultTokenLifetime = time.Hour // of CreateToken

	defaultServer    = "http://127.0.0.1:7340"
	defaultTimeout   = 3 * time.Second  // Options.Timeout
	defaultPing      = 15 * time.Second // Options.PingInterval; servers send a heartbeat on SSE each 15 s
	defaultWait      = 30 * time.Second // Options.MaxWait
	defaultPollEvery = time.Second      // SubscribeOptions.PollEvery

	longestTimeout = 15 * time.Second     // for an answer; Options.Timeout grows up to it
	usageWait      = 40 * time.Second     // more for a page of usage, which a server gives up after 50 s
	timePerByte    = 4 * time.Microsecond // more for a request's body: 2 Mbit/s
	longestPoll    = 55 * time.Second     // that a server may hold back an answer
	presenceEvery  = 5 * time.Second      // a client that long polls asks who is there
	sendTimeout    = 15 * time.Second     // for a WebSocket message

	firstPause        = 50 * time.Millisecond // before the second try, doubled each time
	longestPause      = 2 * time.Second
	longestElection   = 200 * time.Millisecond // that a server may ask for while it has no leader
	longestRetryAfter = 10 * time.Second       // that an overloaded server may ask for
	longestThrottle   = 5 * time.Minute        // that a rate limit or a proxy may ask for
	longestDrain      = 10 * time.Second       // that a draining server may ask for
	longestClimb      = 10 * time.Minute       // between tries of better transports
	stallGrace        = time.Minute            // for which a WebSocket that has worked may stall without a fallback

	firstReconnect   = 500 * time.Millisecond // over which subscriptions spread their first reconnect
	longestReconnect = 10 * time.Second       // and later ones

	shortSignIn   = 21 * time.Second // for GetToken after a call that timed out; two that hang leave a publish time to succeed
	signInGrowth  = 7                // multiplies that after each further one
	longestSignIn = 10 * time.Minute // after which the context of any GetToken ends

	closeGrace = time.Second // for a WebSocket's close frame

	pullGrace = 200 * time.Millisecond // for a worker's last pull to return

	dialTimeout   = 2 * time.Second
	idleTimeout   = 30 * time.Second // of an HTTP connection
	idlePerServer = 64               // HTTP connections kept
	keepIdle      = 5 * time.Second  // TCP finds a dead host after keepIdle + keepCount * keepEvery
	keepEvery     = 2 * time.Second
	keepCount     = 3

	maxAnswer      = 64 << 20 // bytes
	maxFrame       = 16 << 20 // bytes of a WebSocket message from a server
	maxSSELine     = 16 << 20
	maxHeaderBytes = 32 << 10 // of a request that a server reads
	readBuffer     = 64 << 10

	batchBytes    = 4 << 20                   // of a request, after which it takes no further event
	restoreBytes  = 1 << 20                   // at which a restore begins another request
	writerEvents  = 500                       // in a request of a Writer, and waiting for the next
	writerBytes   = 1 << 20                   // likewise, payloads
	frameCommands = protocol.MaxFrameCommands // in a WebSocket message to a server
	frameBytes    = 48 << 10                  // of it, after which it takes no further command
	window        = 1024                      // events that a Publisher publishes at once
)
