package client

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/protocol"
)

func TestReconnectsSpreadOverTheOutageSoFar(t *testing.T) {
	c, _ := New(Options{})
	busy := protocol.Overloaded.Errorf("busy")
	for _, test := range []struct {
		away, least, most time.Duration
		err               error
	}{
		{0, 0, firstReconnect, ErrUnreachable},
		{3 * time.Second, 0, 3 * time.Second, ErrUnreachable},
		{time.Hour, 0, longestReconnect, ErrUnreachable},
		{3 * time.Second, time.Second, 4*time.Second + firstPause, busy},
	} {
		pauses := make([]time.Duration, 1000)
		for i := range pauses {
			pauses[i] = c.reconnectPause(test.away, 1, test.err)
		}
		least, most, margin := slices.Min(pauses), slices.Max(pauses), (test.most-test.least)/10
		if least < test.least || least > test.least+margin || most > test.most || most < test.most-margin {
			t.Errorf("%v after %v: got %v to %v, want %v to %v", test.err, test.away, least, most, test.least, test.most)
		}
	}
}

func TestEveryTransportBacksOffDuringAnOutage(t *testing.T) {
	const outage = 10 * time.Minute
	for _, via := range transports {
		synctest.Test(t, func(t *testing.T) {
			var mu sync.Mutex
			attempts := 0
			c := inBubble(t, Options{}, func(w http.ResponseWriter, _ *http.Request) {
				mu.Lock()
				defer mu.Unlock()
				attempts++
				w.WriteHeader(http.StatusBadGateway)
			})
			ctx, cancel := context.WithTimeout(t.Context(), outage)
			defer cancel()
			_, _ = c.Subscribe(ctx, SubscribeOptions{Topics: []string{"a"}, Transport: via})
			mu.Lock()
			defer mu.Unlock()
			if least := int(outage / longestReconnect); attempts < least || attempts > 4*least { // twice as many on average
				t.Errorf("%s: got %d attempts, want %d to %d", via, attempts, least, 4*least)
			}
		})
	}
}
