package sender

import "time"

const (
	// Timeout limits a whole exchange.
	Timeout = 15 * time.Second
	// MaxRetryAfter limits the pause that an endpoint can ask for.
	MaxRetryAfter = 24 * time.Hour
	// KeptResponse is how many bytes of a response's body a [Result] has.
	KeptResponse = 2 << 10

	maxAnswerBytes = 64 << 10 // read of an answer; what is longer costs the connection
	maxURL         = 2048
)
