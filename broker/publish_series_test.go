package broker

import (
	"testing"

	"github.com/pushd/pushd/protocol"
)

func TestASeriesIsStoredOnlyInOneTopicAndAfterItsLastOffset(t *testing.T) {
	f := newFixture(t, 1)
	a, b := protocol.Event{Topic: "a", Data: []byte("x")}, protocol.Event{Topic: "b", Data: []byte("x")}
	for _, step := range []struct {
		name   string
		after  uint64
		events []protocol.Event
		stored int
		code   protocol.Code
	}{
		{name: "no events"},
		{name: "two topics", events: []protocol.Event{a, b}, code: protocol.BadRequest},
		{name: "a new topic", events: []protocol.Event{a, a}, stored: 2},
		{name: "a stale offset", after: 1, events: []protocol.Event{a, a}, code: protocol.OffsetMismatch},
		{name: "the last offset", after: 2, events: []protocol.Event{a}, stored: 1},
	} {
		stored, err := f.Broker.AppendAsLeader(t.Context(), step.after, step.events)
		if stored != step.stored || (err == nil) != (step.code == "") || err != nil && protocol.CodeOf(err) != step.code {
			t.Errorf("%s: got %d, %v, want %d, %q", step.name, stored, err, step.stored, step.code)
		}
	}
}
