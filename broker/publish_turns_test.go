package broker

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

const (
	turnRoom  = 1 << 20
	shortWait = longestTurn / 10
)

// getsTurn reports whether a batch gets a turn within a time. The turn is not ended.
func getsTurn(t *testing.T, all turns, batchBytes int, room int64, within time.Duration) bool {
	ctx, cancel := context.WithTimeout(t.Context(), within)
	defer cancel()
	_, err := all.take(ctx, batchBytes, room)
	return err == nil
}

func TestOnlyLargeBatchesOfALimitedNodeWaitForATurn(t *testing.T) {
	for name, c := range map[string]struct {
		batchBytes int
		room       int64
		want       bool
	}{
		"a large batch that fits":  {256 << 10, turnRoom, true},
		"one that does not":        {768 << 10, turnRoom, false},
		"the same with more room":  {768 << 10, 8 * turnRoom, true},
		"the same without a limit": {768 << 10, 0, true},
		"a small batch":            {largeBatchBytes - 1, 1, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			all := newTurns()
			if !getsTurn(t, all, 512<<10, turnRoom, shortWait) {
				t.Fatal("the first batch got no turn")
			}
			if got := getsTurn(t, all, c.batchBytes, c.room, shortWait); got != c.want {
				t.Errorf("%s: got a turn: %v, want %v", name, got, c.want)
			}
		})
	}
}

func TestATurnEndsWithItsAttemptOrAfterASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const oversized = 4 << 20
		all := newTurns()
		end, err := all.take(t.Context(), oversized, turnRoom)
		if err != nil {
			t.Fatal(err)
		}
		end()
		endStuck, err := all.take(t.Context(), oversized, turnRoom)
		if err != nil {
			t.Fatal(err)
		}
		if getsTurn(t, all, oversized, turnRoom, shortWait) {
			t.Error("got a turn beside a batch that fills the room")
		}
		if !getsTurn(t, all, oversized, turnRoom, longestTurn) {
			t.Error("got no turn beside a stuck batch")
		}
		endStuck()
		if getsTurn(t, all, oversized, turnRoom, shortWait) {
			t.Error("the late end of a stuck batch has made room a second time")
		}
	})
}
