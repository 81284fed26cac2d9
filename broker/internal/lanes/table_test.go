package lanes

import (
	"bytes"
	"testing"

	"github.com/pushd/pushd/protocol/wire"
)

func TestATableForgetsTheIdlestLanesFirst(t *testing.T) {
	for pause, want := range map[int64]int{1: maxLanes, int64(window) / 1000: 1002, 2 * int64(window): minLanes} {
		table, busy := NewTable(), &Batch{}
		for i := range int64(maxLanes + 10) {
			table.Record(&Batch{Lane: uint64(1 + i), Number: 1}, i*pause, nil)
			if _, applied := table.Find(busy); i > 0 && !applied {
				t.Fatalf("the busy lane was forgotten after %d others", i)
			}
			busy.Number++
			table.Record(busy, i*pause, nil)
		}
		if got := len(table.byLane); got != want {
			t.Errorf("with a new lane every %d ns: got %d lanes, want %d", pause, got, want)
		}
	}
}

func FuzzTable(f *testing.F) {
	table := NewTable()
	table.Record(&Batch{Lane: 1 << 63, Number: 7}, 9, []byte("results"))
	f.Add(table.Append(nil))
	f.Fuzz(func(t *testing.T, encoded []byte) {
		first, second := NewTable(), NewTable()
		first.Read(wire.NewBinaryReader(encoded))
		r := wire.NewBinaryReader(first.Append(nil))
		if second.Read(r); r.Err() != nil || !bytes.Equal(first.Append(nil), second.Append(nil)) {
			t.Errorf("the table changes in a snapshot (%v)", r.Err())
		}
	})
}
