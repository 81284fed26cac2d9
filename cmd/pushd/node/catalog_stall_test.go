package node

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
	return policies{s.node(i)}.change(ctx, catalog.PutPolicy{Policy: protocol.Policy{Pattern: pattern}})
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
