package simulation

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/cmd/pushd/internal/control"
	"github.com/pushd/pushd/protocol"
)

func (s rentedSite) catalogLeader() int {
	return slices.IndexFunc(s.up(), func(i int) bool { return s.node(i).probe().CatalogGroup().IsLeader() })
}

func (s rentedSite) putPolicyAt(ctx context.Context, i int, pattern string) error {
	return s.node(i).ChangePolicies(ctx, catalog.PutPolicy{Policy: protocol.Policy{Pattern: pattern}})
}

// One sync of just over 2 s stops the leader's heartbeats too briefly for an election, and a change waits for several.
func TestAChangeOutlastsACatalogLeaderWhoseDiskCrawls(t *testing.T) {
	for _, delay := range []time.Duration{2200 * time.Millisecond, 3 * time.Second} {
		t.Run(delay.String(), func(t *testing.T) {
			onRentedDisks(t, 1, func(s rentedSite) {
				defer s.keepPublishing()()
				s.DelaySyncs(s.catalogLeader(), delay)
				var changes sync.WaitGroup
				defer changes.Wait()
				for i := range 12 {
					changes.Go(func() { s.wrong(s.putPolicyAt(s.Context(), s.storage, fmt.Sprint("p", i))) })
					time.Sleep(500 * time.Millisecond)
				}
			})
		})
	}
}

func TestAChangeWithoutAQuorumIsRefusedAfterOneAttempt(t *testing.T) {
	onRentedDisks(t, 1, func(s rentedSite) {
		s.Crash(0)
		s.Crash(1)
		time.Sleep(reactWithin)
		began := time.Now()
		err := s.putPolicyAt(s.Context(), s.storage, "a")
		if took := time.Since(began); protocol.CodeOf(err) != protocol.NoLeader || took > control.ChangeTimeout {
			s.Errorf("got %v after %v, want %s within %v", err, took, protocol.NoLeader, control.ChangeTimeout)
		}
	})
}

// The deadline may pass at any step of the last attempt.
func TestAFollowerNeverTakesAnExpiredChangeForItsOwnProposal(t *testing.T) {
	onRentedDisks(t, 1, func(s rentedSite) {
		s.Crash(0)
		s.Crash(1)
		time.Sleep(reactWithin)
		for i := range 200 {
			ctx, cancel := context.WithTimeout(s.Context(), time.Duration(i%4)*50*time.Millisecond)
			err := s.putPolicyAt(ctx, s.storage, "a")
			cancel()
			if protocol.CodeOf(err) != protocol.NoLeader {
				s.Errorf("attempt %d: got %v, want %s", i, err, protocol.NoLeader)
			}
		}
	})
}

// It could not apply the change, and would keep accepting a token that it had confirmed as revoked.
func TestAFollowerWithAFullDiskRefusesAChange(t *testing.T) {
	onRentedDisks(t, 1, func(s rentedSite) {
		leader := s.catalogLeader()
		full := (leader + 1) % s.storage
		s.disks[full].free.Store(1)
		time.Sleep(reactWithin)
		if err := s.putPolicyAt(s.Context(), full, "a"); protocol.CodeOf(err) != protocol.DiskFull {
			s.Errorf("got %v, want %s", err, protocol.DiskFull)
		}
		s.wrong(s.putPolicyAt(s.Context(), (leader+2)%s.storage, "a"))
	})
}

func TestAFollowerWhoseDiskHangsDescribesTheRevocationsThatItForwarded(t *testing.T) {
	onRentedDisks(t, 1, func(s rentedSite) {
		hung := (s.catalogLeader() + 1) % s.storage
		store := s.node(hung).Revocations
		now := time.Now().UTC().Truncate(time.Second)
		hour, day := now.Add(time.Hour), now.Add(24*time.Hour)
		_, err := store.Add(s.Context(), []protocol.Revocation{{Subject: "again", Before: now.Add(-time.Minute), Until: day}})
		s.wrong(err)

		s.DelaySyncs(hung, 30*time.Second)
		got, err := store.Add(s.Context(), []protocol.Revocation{
			{Subject: "new", Before: now, Until: hour},
			{Subject: "again", Before: now, Until: hour},
			{Subject: "expired", Before: now, Until: now.Add(-time.Hour)},
		})
		want := []protocol.Revocation{{Subject: "new", Before: now, Until: hour}, {Subject: "again", Before: now, Until: day}}
		if err != nil || !slices.Equal(got, want) {
			s.Errorf("got %v and %v, want %v", got, err, want)
		}
	})
}
