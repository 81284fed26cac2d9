package broker

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/sleep"
)

// distantPeers delays every call by a round trip.
type distantPeers struct {
	Peers
	roundTrip time.Duration
}

func (d distantPeers) Call(ctx context.Context, node string, method uint8, req []byte) ([]byte, error) {
	if !sleep.For(ctx, d.roundTrip) {
		return nil, ctx.Err()
	}
	return d.Peers.Call(ctx, node, method, req)
}

func TestEveryPollOfManyTopicsAdvancesOverASlowLink(t *testing.T) {
	for _, start := range []string{"earliest", "-1", "@1h"} {
		t.Run(start, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFixture(t, 3)
				var topics, got []string
				for i := range protocol.MaxSelectors {
					topics = append(topics, fmt.Sprintf("t.%03d", i))
					f.publish(topics[i], "x")
				}
				edge := f.without(0, 1, 2)
				edge.options.Peers = distantPeers{edge.options.Peers, 30 * time.Millisecond}
				for after := start; len(got) < len(topics); {
					b, err := edge.subscribe(after, topics...).Poll(t.Context(), protocol.MaxPageEvents)
					if err != nil || len(b.Items) == 0 {
						t.Fatalf("after %d of %d events: got an empty page, error %v", len(got), len(topics), err)
					}
					for _, item := range b.Items {
						got = append(got, item.Event.Topic)
					}
					after = b.Cursor
				}
				if slices.Sort(got); !slices.Equal(got, topics) {
					t.Errorf("got %q, want each topic once", got)
				}
			})
		})
	}
}
