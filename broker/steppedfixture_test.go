package broker

import (
	"fmt"
	"testing"
	"time"

	"github.com/pushd/pushd/broker/internal/command"
	"github.com/pushd/pushd/broker/internal/replica"
	"github.com/pushd/pushd/protocol"
)

// steppedFixture is a broker of one partition without housekeeping, whose clock the test advances.
type steppedFixture struct {
	*fixture
	p   *replica.Replica
	now time.Time
}

func newSteppedFixture(t testing.TB, policies ...protocol.Policy) *steppedFixture {
	f := &steppedFixture{now: time.Unix(1_800_000_000, 0)}
	f.fixture = newManualNode(t, Options{Self: "self", Now: func() time.Time { return f.now }}).lead(1, policies...).logPolicies()
	f.p = f.logs[0].partition
	return f
}

// newManualFixture returns a broker of one partition without housekeeping, so that a test can act as the apply goroutine.
func newManualFixture(t testing.TB, now func() time.Time, policies ...protocol.Policy) *fixture {
	return newManualNode(t, Options{Self: "self", Now: now}).lead(1, policies...).logPolicies()
}

// store applies n events, to the topics that format yields for the numbers below distinct, in turn.
func (f *steppedFixture) store(n, distinct int, format string) {
	for i := 0; i < n; {
		count := min(n-i, command.MaxEvents)
		entry := command.AppendPublishHead(nil, f.now.UnixNano(), 0, count)
		for ; count > 0; count, i = count-1, i+1 {
			entry = command.AppendProposal(entry, &command.Proposal{Event: protocol.Event{Topic: fmt.Sprintf(format, i%distinct), ID: "x", Data: []byte("x")}})
		}
		f.p.Apply(0, entry)
	}
}

// pass advances the clock and applies retention.
func (f *steppedFixture) pass(d time.Duration) {
	f.now = f.now.Add(d)
	f.p.Probe().Trim(f.now, f.now)
	f.now = f.now.Add(time.Millisecond)
}
