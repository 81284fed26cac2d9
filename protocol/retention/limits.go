// Package retention decides what policies mean. [Decide] gives the limits of a topic, and [Edit.Resolve] the policy that
// a request stores. Both follow one rule: a limit that the user did not name is never lowered. The package is pure.
package retention

import (
	"cmp"
	"strings"
	"time"

	"github.com/pushd/pushd/protocol"
)

// Limits of a topic whose policy does not set them.
const (
	DefaultAge    = 24 * time.Hour
	DefaultEvents = 10_000
	DefaultBytes  = 64 << 20
)

// Limits of dead letters whose policy does not set them. Their number is unlimited.
const (
	DefaultDeadLetterAge   = 14 * 24 * time.Hour
	DefaultDeadLetterBytes = 1 << 30
)

// DefaultBacklogBytes is the size of a topic's events, from the oldest unfinished one onward, at which the
// topic is full, unless max_bytes is larger or its policy says what to do when full.
const DefaultBacklogBytes = 1 << 30

// DefaultBacklogAge is the age at which an unfinished event is dead-lettered, unless its policy sets max_age.
const DefaultBacklogAge = 14 * 24 * time.Hour

// The stored values of "unlimited". They are ordinary limits, so every node and client
// version can read them.
const (
	UnlimitedAge   = 876_000 * time.Hour // 100 years: an event's time plus this fits in int64 nanoseconds
	UnlimitedCount = 1<<53 - 1           // events or bytes; the largest safe integer in JavaScript
)

// Limits are the effective limits of a policy.
type Limits struct {
	Age           time.Duration
	Events, Bytes uint64
}

// LimitsOf returns one policy's limits, with the ordinary defaults for those that it omits.
func LimitsOf(p protocol.Policy) Limits {
	return setBy(p).or(Limits{DefaultAge, DefaultEvents, DefaultBytes})
}

// defaultsOf returns the default limits of a topic or pattern, which are higher for dead letters.
func defaultsOf(topic string) Limits {
	if IsDeadLetterTopic(topic) || strings.HasPrefix(topic, RemovalsPrefix) {
		return Limits{DefaultDeadLetterAge, UnlimitedCount, DefaultDeadLetterBytes}
	}
	return Limits{DefaultAge, DefaultEvents, DefaultBytes}
}

// setBy returns the limits that a policy sets, and 0 for the others. Age is at most [UnlimitedAge].
func setBy(p protocol.Policy) Limits {
	l := Limits{Events: p.MaxEvents, Bytes: p.MaxBytes}
	if p.MaxAge != "" {
		age, _ := time.ParseDuration(p.MaxAge) // an invalid one counts as omitted
		l.Age = min(max(age, 0), UnlimitedAge)
	}
	return l
}

// or replaces each limit that is 0.
func (l Limits) or(other Limits) Limits {
	return Limits{cmp.Or(l.Age, other.Age), cmp.Or(l.Events, other.Events), cmp.Or(l.Bytes, other.Bytes)}
}

// atLeast raises each limit that is lower than the other's.
func (l Limits) atLeast(other Limits) Limits {
	return Limits{max(l.Age, other.Age), max(l.Events, other.Events), max(l.Bytes, other.Bytes)}
}

// RemovalsPrefix begins the topics that list the erasures and deletions whose dead letters are still to be erased. They have
// the default limits of dead letters, so that no entry expires before those.
const RemovalsPrefix = "$removals."

// IsDeadLetterTopic reports whether a topic holds the dead letters of a webhook or a consumer.
func IsDeadLetterTopic(topic string) bool {
	return strings.HasPrefix(topic, protocol.WebhookDeadPrefix) || strings.HasPrefix(topic, protocol.ConsumerDeadPrefix)
}

func formatAge(age time.Duration) string {
	if age%time.Hour == 0 {
		return strings.TrimSuffix(age.String(), "0m0s")
	}
	return age.String()
}
