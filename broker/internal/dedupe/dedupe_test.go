package dedupe

import (
	"fmt"
	"testing"

	"github.com/pushd/pushd/broker/internal/command"
	"github.com/pushd/pushd/protocol"
)

func TestOnlyTheProducersThatPublishedLastAreRemembered(t *testing.T) {
	ps := NewProducers()
	for i := range maxProducers + 5 {
		ps.Record(ProducerKey("a", fmt.Sprint(i)), &command.Proposal{Producer: &protocol.Producer{ID: fmt.Sprint(i)}}, command.Result{})
		ps.Record(ProducerKey("a", "0"), &command.Proposal{Producer: &protocol.Producer{ID: "0", Seq: uint64(i)}}, command.Result{}) // stays
	}
	if n := len(ps.byKey); n != maxProducers || ps.recent.Len() != n {
		t.Errorf("%d are remembered, want %d", n, maxProducers)
	}
	if ps.find(ProducerKey("a", "0")) == nil || ps.find(ProducerKey("a", "1")) != nil {
		t.Errorf("the wrong one was forgotten")
	}
}

func TestAnIDRememberedAgainOutlivesItsFirstEntry(t *testing.T) {
	d := NewIDs()
	k := EventKey("a", "x")
	d.Add(SeenID{Key: k, Epoch: 1, Time: 0})
	d.Add(SeenID{Key: k, Epoch: 2, Time: int64(Window)})
	for i := range minIDs {
		d.Add(SeenID{Key: EventKey("b", fmt.Sprint(i)), Time: int64(Window) + 1})
	}
	if s, ok := d.Find(k); !ok || s.Epoch != 2 {
		t.Errorf("got %+v %v, want the second", s, ok)
	}
}
