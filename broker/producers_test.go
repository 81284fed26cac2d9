package broker

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker/internal/command"
	"github.com/pushd/pushd/protocol"
)

// send publishes as a producer.
func (f *fixture) send(topic, id string, epoch, seq uint64) (protocol.Published, error) {
	return f.try(protocol.Publish{Event: protocol.Event{Topic: topic, Data: []byte("x")}, Producer: &protocol.Producer{ID: id, Epoch: epoch, Seq: seq}})
}

func TestAProducersEventsAreStoredOnceAndInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1)
		steps := []struct {
			epoch, seq uint64
			code       protocol.Code
			offset     uint64
			duplicate  bool
		}{
			{0, 1, protocol.SequenceMismatch, 0, false}, // begins at 0
			{0, 0, "", 1, false},
			{0, 0, "", 1, true},
			{0, 1, "", 2, false},
			{0, 3, protocol.SequenceMismatch, 0, false}, // 2 is missing
			{0, 0, "", 1, true},
			{1, 5, protocol.SequenceMismatch, 0, false}, // a new epoch begins at 0
			{1, 0, "", 3, false},
			{0, 2, protocol.ProducerFenced, 0, false}, // replaced
			{1, 1, "", 4, false},
		}
		for i, step := range steps {
			if i == 6 { // all of it is in the snapshot
				p := f.logs[0].partition
				if err := p.Restore(snapOf(t, p), ""); err != nil {
					t.Fatal(err)
				}
			}
			got, err := f.send("a", "p", step.epoch, step.seq)
			if protocol.CodeOf(err) != step.code || got.Offset != step.offset || got.Duplicate != step.duplicate {
				t.Errorf("epoch %d, sequence %d: got offset %d, duplicate %v, %v; want %+v", step.epoch, step.seq, got.Offset, got.Duplicate, err, step)
			}
		}
		if _, err := f.send("b", "p", 0, 0); err != nil {
			t.Errorf("another topic's numbers are its own: %v", err)
		}
	})
}

func TestANewProducerThatSendsAgainFencesTheOldOne(t *testing.T) {
	f := newFixture(t, 1)
	send := func(id string, epoch, seq uint64) (protocol.Published, error) {
		return f.try(protocol.Publish{Event: protocol.Event{Topic: "a", ID: id}, Producer: &protocol.Producer{ID: "p", Epoch: epoch, Seq: seq}})
	}
	if _, err := send("x", 1, 0); err != nil {
		t.Fatal(err)
	}
	if again, err := send("x", 2, 0); err != nil || !again.Duplicate || again.Offset != 1 { // the new instance sends its outbox again
		t.Errorf("got %+v, %v, want the first event's place", again, err)
	}
	if _, err := send("y", 2, 1); err != nil {
		t.Errorf("next of the new instance: %v", err)
	}
	if _, err := send("z", 1, 1); err == nil {
		t.Errorf("the old instance was not fenced off")
	}
}

func TestAProducersBatchMayComeAgain(t *testing.T) {
	p := newManualFixture(t, time.Now).logs[0].partition
	e := command.AppendPublishHead(nil, 1, 0, 20)
	for i := range 20 {
		e = command.AppendProposal(e, &command.Proposal{Event: protocol.Event{Topic: "a", ID: fmt.Sprint(i)}, Producer: &protocol.Producer{ID: "p", Seq: uint64(i)}})
	}
	p.Apply(1, e)
	bad := 0
	for _, r := range p.Apply(2, e).([]command.Result) { // the outcome was unknown, and it was sent again
		if r.Err != nil {
			bad++
		}
	}
	if bad > 0 {
		t.Errorf("%d of 20 events that were stored are refused as out of sequence", bad)
	}
}
