package feed

import (
	"reflect"
	"testing"
	"time"

	"github.com/pushd/pushd/broker/internal/segment"
	"github.com/pushd/pushd/protocol"
)

var sampleEvent = protocol.Event{
	Topic: "orders.eu", Offset: 7, Epoch: 3, ID: "x", Time: 1_700_000_000_000_000_000, Type: "t", ContentType: "text/plain",
	Headers: []protocol.Header{{Name: "a", Value: "b"}}, Data: []byte("payload"),
}

func sampleRecord() *segment.Record {
	r, _, _ := segment.DecodeRecord(segment.AppendRecord(nil, 42, &sampleEvent))
	return r
}

func TestWhatAFeedSaysIsReadAsItWasWritten(t *testing.T) {
	for _, q := range []Request{
		{Partition: 3, ID: 1 << 60, From: 4, Begun: true, AnyNode: true, Selectors: []string{"a", "b.*", "$"}},
		{Begun: true, Selectors: []string{"a"}},
		{Selectors: []string{"a"}},
	} {
		if got, err := DecodeRequest(q.Append(nil)); err != nil || !reflect.DeepEqual(got, q) {
			t.Errorf("request: got %+v, %v, want %+v", got, err, q)
		}
	}
	c := Change{Partition: 3, ID: 5, Remove: []string{"a"}, Add: []string{"b", "c.**"}}
	if got, err := DecodeChange(c.Append(nil)); err != nil || !reflect.DeepEqual(got, c) {
		t.Errorf("change: got %+v, %v, want %+v", got, err, c)
	}
	r := sampleRecord()
	f := Frame{From: 1, UpTo: 43, Answers: []Answer{{Since: 1, Counted: true, Last: 2}, {Since: 3, Deleted: true}}, Records: []*segment.Record{r}}
	got, err := DecodeFrame(f.Append(nil))
	if err != nil || len(got.Records) != 1 || got.Records[0].Position != 42 || !reflect.DeepEqual(got.Records[0].Event, r.Event) {
		t.Errorf("frame: got %+v, %v, want the record", got, err)
	}
	if got.Records, got.sizes = f.Records, nil; !reflect.DeepEqual(got, f) {
		t.Errorf("frame: got %+v, want %+v", got, f)
	}
	f = Frame{Leader: "n2"}
	if got, err := DecodeFrame(f.Append(nil)); err != nil || got.Leader != f.Leader {
		t.Errorf("moved: got %+v, %v, want %+v", got, err, f)
	}
}

func FuzzRequest(f *testing.F) {
	f.Add((&Request{Partition: 3, From: 4, Begun: true, Selectors: []string{"a", "b.*", "$"}}).Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		q, err := DecodeRequest(b)
		if err != nil {
			return
		}
		if again, err := DecodeRequest(q.Append(nil)); err != nil || !reflect.DeepEqual(again, q) {
			t.Errorf("got %+v, %v, want %+v", again, err, q)
		}
	})
}

func FuzzChange(f *testing.F) {
	f.Add((&Change{Partition: 3, ID: 5, Remove: []string{"a", "b.*"}, Add: []string{"b.*"}}).Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := DecodeChange(b)
		if err != nil {
			return
		}
		if again, err := DecodeChange(c.Append(nil)); err != nil || !reflect.DeepEqual(again, c) {
			t.Errorf("got %+v, %v, want %+v", again, err, c)
		}
		var s Selectors[struct{}]
		for _, text := range c.Add {
			s.Put(text, struct{}{})
		}
		for _, text := range c.Add {
			s.Remove(text)
		}
		if len(s.All)+s.patterns.Len() != 0 {
			t.Errorf("%q leave %d selectors behind, and %d first segments of patterns", c.Add, len(s.All), s.patterns.Len())
		}
	})
}

func FuzzFrame(f *testing.F) {
	f.Add((&Frame{From: 1, UpTo: 43, Answers: []Answer{{Since: 1, Counted: true}}, Records: []*segment.Record{sampleRecord()}}).Append(nil))
	f.Add((&Frame{Leader: "n2"}).Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		frame, err := DecodeFrame(b)
		if err != nil {
			return
		}
		_, _ = askingFeed("a").receive(&frame, time.Unix(1, 0))
	})
}
