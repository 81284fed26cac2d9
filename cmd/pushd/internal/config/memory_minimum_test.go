package config

import (
	"log/slog"
	"strings"
	"testing"
)

func TestOnlyAStorageNodeBelowTheMinimumMemoryWarns(t *testing.T) {
	for _, c := range []struct {
		role  string
		bytes int64
		want  bool
	}{{"full", 256 << 20, true}, {"full", 511 << 20, true}, {"full", 512 << 20, false}, {"edge", 256 << 20, false}} {
		var out strings.Builder
		WarnOfLowMemory(slog.New(slog.NewTextHandler(&out, nil)), c.role, c.bytes/100*goMemoryPercent)
		if got := strings.Contains(out.String(), "512 MiB"); got != c.want {
			t.Errorf("role %s with %d bytes: got %q, want a warning: %v", c.role, c.bytes, out.String(), c.want)
		}
	}
}
