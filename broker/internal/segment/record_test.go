package segment

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/pushd/pushd/protocol"
)

var sampleEvent = protocol.Event{
	Topic: "orders.eu", Offset: 7, Epoch: 3, ID: "x", Time: 1_700_000_000_000_000_000, Type: "t", ContentType: "text/plain",
	Headers: []protocol.Header{{Name: "a", Value: "b"}}, Data: []byte("payload"),
}

func TestARecordWithAnyBitWrongIsRefused(t *testing.T) {
	b := AppendRecord(nil, 42, &sampleEvent)
	r, n, err := DecodeRecord(b)
	if err != nil || n != len(b) || r.Position != 42 || !reflect.DeepEqual(r.Event, sampleEvent) {
		t.Errorf("got %+v of %d bytes, %v; want the event in %d bytes", r, n, err, len(b))
	}
	for bit := range 8 * len(b) {
		b[bit/8] ^= 1 << (bit % 8)
		if r, _, err := DecodeRecord(b); err == nil {
			t.Errorf("bit %d was wrong: got %+v, want an error", bit, r)
		}
		b[bit/8] ^= 1 << (bit % 8)
	}
}

func FuzzDecodeRecord(f *testing.F) {
	f.Add(AppendRecord(nil, 1, &sampleEvent))
	f.Fuzz(func(t *testing.T, b []byte) {
		r, n, err := DecodeRecord(b)
		if err == nil && !bytes.Equal(AppendRecord(nil, r.Position, &r.Event), b[:n]) {
			t.Errorf("record %x is read as %+v, which is written otherwise", b[:n], r.Event)
		}
	})
}
