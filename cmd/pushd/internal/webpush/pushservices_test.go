package webpush

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestAFirstAttemptWaitsOnlyForAServiceThatSucceeds(t *testing.T) {
	for failed, want := range map[bool]time.Duration{false: startWithin, true: 0} {
		synctest.Test(t, func(t *testing.T) {
			const origin = "https://a.test"
			all := newPushServices()
			var last *slot
			for range maxInFlight {
				last = all.acquire(t.Context(), origin, true)
			}
			finish := last.measure()
			time.Sleep(slowAfter / 2)
			finish(failed)

			ctx, cancel := context.WithTimeout(t.Context(), startWithin)
			defer cancel()
			began := time.Now()
			if in := all.acquire(ctx, origin, true); in != nil || time.Since(began) != want {
				t.Errorf("after a request with failed=%t: got %v after %v, want no slot after %v", failed, in, time.Since(began), want)
			}
		})
	}
}
