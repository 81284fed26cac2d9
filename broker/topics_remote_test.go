package broker

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker/internal/replica"
	"github.com/pushd/pushd/broker/internal/subscriber"
	"github.com/pushd/pushd/protocol"
)

// refusingPeers fails each request for topics to a node for which refusal returns an error.
type refusingPeers struct {
	Peers
	refusal func(node string) error
}

func (p refusingPeers) Call(ctx context.Context, node string, method uint8, request []byte) ([]byte, error) {
	if method != MethodTopics {
		return p.Peers.Call(ctx, node, method, request)
	}
	err := p.refusal(node)
	if err != nil {
		return nil, err
	}
	return p.Peers.Call(ctx, node, method, request)
}

// withRefusals runs a test at an edge node, whose partition has the topic "a", a leader and the follower "follower".
func withRefusals(t *testing.T, test func(t *testing.T, edge *fixture, link *directPeers), refusal func(link *directPeers, node string) error) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1)
		defer f.Close()
		f.publish("a", "1")
		link := &directPeers{to: f.Broker}
		peers := refusingPeers{link, func(node string) error { return refusal(link, node) }}
		edge := newNode(t, Options{Self: "edge", Peers: peers})
		defer edge.Close()
		withFollower := *f.catalog.Load()
		withFollower.Partitions = [][]string{append(slices.Clone(withFollower.Partitions[0]), "follower")}
		edge.SetCatalog(&withFollower)
		test(t, edge, link)
	})
}

func TestAListOutlastsAMomentInWhichNoReplicaResponds(t *testing.T) {
	var refused atomic.Int32
	withRefusals(t, func(t *testing.T, edge *fixture, _ *directPeers) {
		list, err := edge.Topics(t.Context(), "", "", 10)
		if err != nil || len(list.Topics) != 1 {
			t.Errorf("got %+v, %v, want the topic", list, err)
		}
	}, func(*directPeers, string) error {
		if refused.Add(1) > 2 {
			return nil
		}
		return subscriber.NoReplicaError(0)
	})
}

func TestAListFailsInTimeIfItsLeaderDoesNotReturn(t *testing.T) {
	for _, stale := range []bool{false, true} {
		withRefusals(t, func(t *testing.T, edge *fixture, _ *directPeers) {
			ctx, within := t.Context(), listPatience+time.Second
			if stale {
				ctx, within = AllowStale(ctx), time.Second
			}
			began := time.Now()
			_, err := edge.Topics(ctx, "", "", 10)
			if took := time.Since(began); protocol.CodeOf(err) != protocol.NoLeader || took > within {
				t.Errorf("stale %t: got %v after %v, want %s within %v", stale, err, took, protocol.NoLeader, within)
			}
		}, func(link *directPeers, _ string) error {
			link.cut.Store(true)
			return ErrUnreachable
		})
	}
}

func TestAListThatNoReplicaAnswersEndsWithTheirError(t *testing.T) {
	for refusal, within := range map[*protocol.Error]time.Duration{
		subscriber.NoReplicaError(0):                            listPatience + time.Second,
		protocol.BadRequest.Errorf("topics: malformed request"): 0,
	} {
		withRefusals(t, func(t *testing.T, edge *fixture, _ *directPeers) {
			began := time.Now()
			_, err := edge.Topics(t.Context(), "", "", 10)
			if took := time.Since(began); !errors.Is(err, refusal) || took > within {
				t.Errorf("got %v after %v, want %v within %v", err, took, refusal, within)
			}
		}, func(*directPeers, string) error { return refusal })
	}
}

func TestALaggingReplicaDoesNotHideASplit(t *testing.T) {
	withRefusals(t, func(t *testing.T, edge *fixture, _ *directPeers) {
		_, err := edge.askTopics(t.Context(), 0, topicsQuery{Limit: 1})
		if !replica.IsMoved(err) {
			t.Errorf("got %v, want the split, for which a list waits", err)
		}
	}, func(_ *directPeers, node string) error {
		if node == "follower" {
			return subscriber.NoReplicaError(0)
		}
		return replica.MovedError(0)
	})
}
