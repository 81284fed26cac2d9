// Package sleep waits for a duration or the end of a context.
package sleep

import (
	"context"
	"time"
)

// For waits for d. It returns false if ctx has ended.
func For(ctx context.Context, d time.Duration) bool {
	if d <= 0 { // in a synctest bubble, concurrent timers that are already due crash Go's race detector
		return ctx.Err() == nil
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-t.C:
		return true
	}
}
