package auth

import "time"

// TicketLife is how long a ticket continues a stream.
const TicketLife = 12 * time.Hour

const (
	maxGrants      = 512     // patterns of one cap
	maxAuthKeys    = 64      // keys of one source that verify tokens
	maxTried       = 8       // public keys that are tried for one token
	maxAPIKeys     = 10_000  // lines of a file of API keys
	maxRemoved     = 10_000  // removed API keys that get their own error
	maxKeyFile     = 8 << 20 // bytes of a key file
	maxJWKS        = 64 << 10
	maxRemembered  = 4096                   // verified tokens in each of Auth.recent and Auth.older
	authLeeway     = 5 * time.Second        // difference between clocks that is tolerated
	tokenNotice    = 30 * time.Second       // how long before its token expires a client is warned
	keyFileEvery   = time.Second            // how often key files are checked for changes
	forgedPause    = 100 * time.Millisecond // delay of the error for a forged token
	jwksEvery      = 5 * time.Minute        // how often an issuer's keys are fetched
	jwksPause      = 10 * time.Second       // least time between two fetches
	jwksFirstPause = 900 * time.Millisecond // the same until a fetch has succeeded; just under keyFileEvery
	jwksTimeout    = 5 * time.Second        // for a fetch
)

const (
	maxTokenBytes  = 16 << 10               // fits a request head even when encoded again as a WebSocket subprotocol
	maxTicketBytes = 28 << 10               // a ticket's cap is an object, which is longer than a token's list
	minRate        = 0.0001                 // events per second
	maxRate        = 1e9                    // a higher rate counts as this one
	recheckPause   = 100 * time.Millisecond // between two checks of all connections for revoked tokens
)
