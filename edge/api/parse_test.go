package api

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

func FuzzParseIfMatch(f *testing.F) {
	for _, s := range []string{`"1"`, "1", "", `"`, `""`, "+1", "18446744073709551616"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		n, err := wire.ParseIfMatch(s, protocol.AckQuorum)
		if err != nil {
			return
		}
		if again, err := wire.ParseIfMatch(fmt.Sprintf("%q", fmt.Sprint(n)), protocol.AckQuorum); err != nil || again != n {
			t.Errorf("ParseIfMatch(%q): got %d, but it reads back as %d (%v)", s, n, again, err)
		}
	})
}

func FuzzSplitBatch(f *testing.F) {
	f.Add([]byte(`[{"topic":"a"}]`), "")
	f.Add([]byte("{}\n\n{"), "application/x-ndjson")
	f.Fuzz(func(t *testing.T, body []byte, media string) {
		items, err := splitBatch(body, media)
		if err == nil && len(items) > protocol.MaxBatchEvents {
			t.Errorf("got %d events", len(items))
		}
	})
}

func TestABatchOfTooManyEventsCostsNoMoreThanItsBytes(t *testing.T) {
	body := []byte("[" + strings.Repeat("0,", 100_000) + "0]")
	var err error
	made := testing.AllocsPerRun(1, func() { _, err = splitBatch(body, "application/json") })
	if protocol.CodeOf(err) != protocol.PayloadTooLarge || made > 2*protocol.MaxBatchEvents {
		t.Errorf("a batch of 100,001 events: got %v after %v allocations, want %s after at most %d", err, made, protocol.PayloadTooLarge, 2*protocol.MaxBatchEvents)
	}
}

func TestAnEventWithTooManyHeadersIsRefusedWithoutDecodingThem(t *testing.T) {
	a, headers := &Publishing{EventBytes: protocol.DefaultEventBytes}, strings.Repeat(`"a":"",`, 100_000)
	for name, parse := range map[string]func() error{
		"envelope": func() error {
			_, err := a.parseItem(&batchRequest{}, []byte(`{"topic":"a","headers":{`+headers+`"a":""}}`))
			return err
		},
		"CloudEvent": func() error { _, err := a.cloudItem([]byte(`{`+headers+`"specversion":"1.0"}`), "a", 0); return err },
	} {
		var err error
		made := testing.AllocsPerRun(1, func() { err = parse() })
		if protocol.CodeOf(err) != protocol.PayloadTooLarge || made > 100 {
			t.Errorf("%s: got %v after %v allocations, want %s after at most 100", name, err, made, protocol.PayloadTooLarge)
		}
	}
}
