package presencelog

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/protocol"
)

func TestAMembersEventsAlternateHoweverTwoWritersInterleave(t *testing.T) {
	for seed := range uint64(9) {
		t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPartition(t, time.Millisecond)
				members := crowd([]int{4, 30, 60}[seed%3])
				var writers sync.WaitGroup
				for writer := range uint64(2) {
					r := p.newWriter()
					writers.Go(func() { recordRandomLists(t, r, members, rand.New(rand.NewPCG(seed, writer))) })
				}
				writers.Wait()
				time.Sleep(time.Second) // for the attempts that have timed out
				p.check(p.newWriter().update(t.Context(), nil, true, true))
				p.check(checkHistory(p.events()))
			})
		})
	}
}

// recordRandomLists records random lists of members, and loads the record again after each failure. Some attempts time out,
// so that their events are stored later.
func recordRandomLists(t *testing.T, r *record, members []protocol.Member, chance *rand.Rand) {
	for range 30 {
		time.Sleep(time.Duration(chance.Int64N(int64(20 * time.Millisecond))))
		var there []protocol.Member
		for _, i := range chance.Perm(len(members))[:chance.IntN(len(members)+1)] {
			there = append(there, members[i])
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Duration(chance.Int64N(int64(20*time.Millisecond))))
		err := r.update(ctx, there, true, true)
		cancel()
		if err == nil {
			continue
		}
		if err := r.load(t.Context()); err != nil {
			t.Error(err)
		}
	}
}

// checkHistory returns an error unless each event changes the state that the earlier ones describe, and has its count.
func checkHistory(events []protocol.Event) error {
	present, occupied := map[string]bool{}, false
	for _, e := range events {
		var v entry
		if err := json.Unmarshal(e.Data, &v); err != nil {
			return err
		}
		var follows bool
		switch e.Type {
		case recordOccupied:
			follows, occupied = !occupied, true
		case recordVacated:
			follows, occupied = occupied && len(present) == 0, false
		case recordJoined:
			follows = occupied && !present[v.Member.ID]
			present[v.Member.ID] = true
		case recordLeft:
			follows = present[v.Member.ID]
			delete(present, v.Member.ID)
		}
		if !follows || v.Count != len(present) {
			return fmt.Errorf("event %d, %s %s, does not follow from the earlier ones, which leave %v", e.Offset, e.Type, e.Data, present)
		}
	}
	if occupied || len(events) == 0 {
		return fmt.Errorf("got %d events that leave %v, want some that end with %s", len(events), present, recordVacated)
	}
	return nil
}

// The other writer's events end where a later event of the stale writer is to follow.
func TestAStaleWriterStoresNothing(t *testing.T) {
	for _, members := range []int{2, 30, protocol.MaxBatchEvents + 1} {
		t.Run(fmt.Sprint(members, " members"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, there := newPartition(t, 0), crowd(members)
				stale := p.newWriter()
				p.check(p.newWriter().update(t.Context(), there[1:2], true, true))
				if err := stale.update(t.Context(), there, true, true); protocol.CodeOf(err) != protocol.OffsetMismatch {
					t.Errorf("got %v, want %s", err, protocol.OffsetMismatch)
				}
				if got := len(p.events()); got != 2 {
					t.Errorf("got %d events, want the other writer's 2", got)
				}
				p.check(stale.load(t.Context()))
				p.check(stale.update(t.Context(), there, true, true))
				if got := len(p.events()); got != 1+members {
					t.Errorf("after a reload: got %d events, want %d", got, 1+members)
				}
			})
		})
	}
}

func TestAnAttemptThatOutlastsEveryTimeoutIsNotStoredTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPartition(t, 15*time.Second)
		r := p.newWriter()
		for members := range 20 {
			ctx, cancel := context.WithTimeout(t.Context(), storeTimeout)
			there := crowd(1 + members)
			slices.Reverse(there)
			_ = r.update(ctx, there, true, true) // each times out, or is refused
			cancel()
			time.Sleep(time.Second)
			p.check(r.load(t.Context()))
		}
		time.Sleep(time.Minute)
		p.setCommitTime(0)
		p.check(p.newWriter().update(t.Context(), nil, true, true))
		p.check(checkHistory(p.events()))
	})
}
