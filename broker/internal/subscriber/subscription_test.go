package subscriber

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pushd/pushd/broker/internal/segment"
	"github.com/pushd/pushd/protocol"
)

func TestAReaderOfAClosedReplicaLosesNothing(t *testing.T) {
	f := newFixture(t, 1)
	s := f.subscribe("earliest", "a")
	f.publish("a", "1")
	p := f.replicas[0]
	p.Close() // as ClosePartition does, while a Pull is under way
	b, err := s.Pull(10)
	r := s.lock()
	defer s.unlock()
	if position := r.cursors[0].position; err == nil && len(b.Items) == 0 && position != 0 {
		t.Errorf("the reader moved to %d past an event it was not given", position)
	}
}

func TestALiveEventThatIsThereIsNotMissedByArm(t *testing.T) {
	f := newFixture(t, 1)
	s := f.subscribe("latest", "a")
	// the event comes after Arm's first look and before it is armed
	f.DeliverLive([]*segment.Record{{Event: protocol.Event{Topic: "a"}}})
	if s.Arm(func() {}) {
		t.Errorf("armed with a live event there")
	}
}

func TestBigEventsAreReadInBoundedPieces(t *testing.T) {
	f := newFixture(t, 1)
	for range 20 {
		f.publish("a", strings.Repeat("x", 1<<20))
	}
	p := f.replicas[0]
	s := f.subscribe("earliest", "a")
	r := s.lock()
	defer s.unlock()
	got, err := p.Read(new(r.cursors[0].query(1000, 0)))
	n := 0
	for _, e := range got.Records {
		n += len(e.Data)
	}
	if err != nil || n > 4<<20 {
		t.Errorf("one read took %d bytes, %v", n, err)
	}
}

func TestReadersOfUnknownTopicsLeakNothing(t *testing.T) {
	f := newFixture(t, 1)
	for i := range 100 {
		s := f.subscribe("latest", fmt.Sprint("nobody", i))
		s.Arm(func() {})
		s.Close()
	}
	if n := f.replicas[0].Probe().Contents().Topics; n != 0 {
		t.Errorf("%d topics are remembered", n)
	}
	f.readers.wantEmpty(t)
}
