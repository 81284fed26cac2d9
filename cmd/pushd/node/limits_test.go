package node

import (
	"errors"
	"math"
	"testing"
	"time"
)

func TestOutboundConnectionsFitTheMemoryLimit(t *testing.T) {
	for limit, want := range map[int64]int{435 << 20: 1280, 2 << 30: 4096, math.MaxInt64: 16384} {
		if got := outboundByMemory(limit); got != want {
			t.Errorf("a limit of %d bytes: got %d connections, want %d", limit, got, want)
		}
	}
}

func TestACommitIntervalHasLimits(t *testing.T) {
	for interval, valid := range map[time.Duration]bool{-1: false, 0: true, maxCommitInterval: true, maxCommitInterval + 1: false} {
		err := Config{CommitInterval: interval}.Check()
		if e, named := errors.AsType[*ConfigError](err); valid && err != nil || !valid && (!named || e.Setting != "commit-interval") {
			t.Errorf("%v: got %v, want valid: %t", interval, err, valid)
		}
	}
}
