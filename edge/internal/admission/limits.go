package admission

import "time"

const (
	// MaxWait is how long work waits for a turn. Most clients have given up by then.
	MaxWait = 5 * time.Second
	// InputTimeout is how long an unverified sender has for a body or message. Webhook providers wait no longer either.
	InputTimeout = 10 * time.Second
	// WaiterBytes estimates the goroutine and connection of work that waits, without its input.
	WaiterBytes = 12 << 10

	crowdPerTurn = 64 // new work that waits; see [Gate.Crowded]

	maxStreak = 8                     // consecutive turns of started work while new work waits
	slice     = time.Millisecond      // of turns, after which other goroutines run
	maxRest   = 10 * time.Millisecond // after a slice, on a single processor

	halfCloseGrace = 100 * time.Millisecond // see [TokenWork]
	maxReadAhead   = 128 << 10              // bytes of a body that arrive before its handler reads
	fieldBytes     = 64                     // of a parsed header, beside its text
)
