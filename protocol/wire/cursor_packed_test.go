package wire

import (
	"reflect"
	"testing"
)

// splitCursorSample has the same 60 positions in each of 32 partitions.
func splitCursorSample() Cursor {
	c := Cursor{Wide: true, Packed: true}
	for mark := range 60 {
		c.Marks = append(c.Marks, Mark{Fingerprint: uint64(mark+1) * 0x1234567})
	}
	for partition := range uint16(32) {
		for mark := range 60 {
			place := PartitionCursor{Partition: partition, Position: uint64(mark * mark), Began: 1 << 20, Since: 5}
			var marks MarkSet
			marks.Add(mark)
			place.SetMarks(marks)
			c.Partitions = append(c.Partitions, place)
		}
	}
	c.Removed = []RemovedMark{{Fingerprint: 7, Position: 9, Patterns: MarkSet{words: [4]uint32{1}}, Began: 11, Since: 13}}
	return c
}

func TestAPackedCursorComesBackAsItWas(t *testing.T) {
	want := splitCursorSample()
	text := want.Text(Salt{})
	if got, err := ParseCursor(text, Salt{}); err != nil || !reflect.DeepEqual(got, want) || len(text) > 2000 {
		t.Errorf("got %d characters, %v, and %d positions; want at most 2000, and the same cursor", len(text), err, len(got.Partitions))
	}
}

func TestAPackedCursorUnpacksToALimit(t *testing.T) {
	c := Cursor{Wide: true, Packed: true, Marks: []Mark{}, Removed: make([]RemovedMark, maxUnpackedBytes/5)}
	if text := c.Text(Salt{}); len(text) > 2000 {
		t.Fatalf("got %d characters, want a text that only its content rules out", len(text))
	} else if _, err := ParseCursor(text, Salt{}); err == nil {
		t.Error("got a cursor, want an error")
	}
}

func FuzzParsePacked(f *testing.F) {
	c := splitCursorSample()
	f.Add(packTail(c.appendWide([]byte{0}), 0))
	f.Fuzz(func(_ *testing.T, b []byte) {
		parsePacked(b)
		parsePacked(packTail(append([]byte(nil), b...), 0))
	})
}
