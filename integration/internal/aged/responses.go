package aged

import (
	"fmt"
	"net/url"
	"slices"
	"testing"
)

// WantKept reports what an earlier answer has and this one lacks. An answer may have more fields than before, and
// other values in the ignored ones.
func WantKept(t testing.TB, at string, want, got any, ignored ...string) {
	t.Helper()
	switch want := want.(type) {
	case map[string]any:
		got, _ := got.(map[string]any)
		for field, value := range want {
			if !slices.Contains(append([]string{"cursor", "lag", "stats"}, ignored...), field) { // which may be others now
				WantKept(t, at+" ."+field, value, got[field], ignored...)
			}
		}
	case []any:
		got, _ := got.([]any)
		if len(got) != len(want) {
			t.Errorf("%s: got %d entries, want %d", at, len(got), len(want))
			return
		}
		for i := range want {
			WantKept(t, fmt.Sprintf("%s[%d]", at, i), want[i], got[i], ignored...)
		}
	default:
		if got != want {
			t.Errorf("%s: got %v, want %v", at, got, want)
		}
	}
}

func EventsOf(topic, after string) string {
	return "/v1/events?limit=1000&topic=" + url.QueryEscape(topic) + "&after=" + url.QueryEscape(after)
}
