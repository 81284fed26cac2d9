package query

import (
	"testing"

	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/protocol"
)

func FuzzParseWaitAndLimit(f *testing.F) {
	for _, s := range []string{"", "25s", "-1s", "1000", "0", "9999999h", "1h1m1s", "+5"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		if d, err := api.ParseWait(s); err == nil && (d < 0 || d > api.MaxWait) {
			t.Errorf("ParseWait(%q): got %v", s, d)
		}
		if n, err := api.ParseLimit(s, protocol.MaxPageEvents); err == nil && (n < 1 || n > protocol.MaxPageEvents) {
			t.Errorf("parseLimit(%q): got %d", s, n)
		}
	})
}

func FuzzPickFormat(f *testing.F) {
	for _, s := range []string{"", "*/*", "text/event-stream;q=0.1, application/json", "a;q=2", ";;,"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		if got, err := PickFormat([]string{s}); err == nil && got > SSE {
			t.Errorf("pickFormat(%q): got %d", s, got)
		}
	})
}
