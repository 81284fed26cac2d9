package dedupe

import (
	"fmt"
	"testing"

	"github.com/pushd/pushd/broker/internal/command"
	"github.com/pushd/pushd/protocol"
)

func idsAtEachNanosecond(n int) *IDs {
	d := NewIDs()
	for i := range n {
		d.Add(SeenID{Key: Key{uint64(i)}, Time: int64(i)})
	}
	return d
}

func TestForgetKeepsTheYoungIDsAndTheLast100000(t *testing.T) {
	for since, first := range map[int64]uint64{0: 0, 20_000: 20_000, 140_000: 50_000} {
		d := idsAtEachNanosecond(150_000)
		freed := d.BytesBefore(since)
		d.Forget(since)
		_, kept := d.Find(Key{first})
		_, earlier := d.Find(Key{first - 1})
		if !kept || earlier || freed != int64(first)*idBytes {
			t.Errorf("since %d: id %d is kept: %v; the one before: %v; %d bytes are freed", since, first, kept, earlier, freed)
		}
	}
}

func TestACopyForASplitCannotFinishAfterIDsWereForgotten(t *testing.T) {
	for since, want := range map[int64]bool{0: true, 1000: false} {
		d := idsAtEachNanosecond(150_000)
		c := d.StartCopy()
		d.Forget(since)
		if _, got := c.Finish(d); got != want {
			t.Errorf("since %d: got %v, want %v", since, got, want)
		}
	}
}

func TestAProducersForgottenEventIsStillADuplicate(t *testing.T) {
	ps := NewProducers()
	proposal := func(seq uint64) *command.Proposal { return &command.Proposal{Producer: &protocol.Producer{Seq: seq}} }
	for producer := range maxProducers + 5 {
		for seq := range uint64(3) {
			ps.Record(ProducerKey("t", fmt.Sprint(producer)), proposal(seq), command.Result{Offset: seq + 1, Epoch: 1, Time: int64(seq)})
		}
	}
	if _, elastic := ps.Memory(); elastic != 2*maxProducers*resultBytes || ps.BytesBefore(10) != elastic {
		t.Errorf("got %d elastic bytes, of which %d can be freed; want two results per producer", elastic, ps.BytesBefore(10))
	}
	ps.Forget(10)
	if _, elastic := ps.Memory(); elastic != 0 {
		t.Errorf("got %d elastic bytes afterwards, want 0", elastic)
	}
	for seq, offset := range map[uint64]uint64{0: 0, 2: 3} {
		if got, done := ps.Check(ProducerKey("t", "7"), 1, proposal(seq)); !done || !got.Duplicate || got.Offset != offset {
			t.Errorf("event %d: got %+v, want a duplicate with offset %d", seq, got, offset)
		}
	}
}
