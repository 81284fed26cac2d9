package pulls

import (
	"context"
	"encoding/json"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/sleep"
	"github.com/pushd/pushd/protocol/wire"
)

const never = time.Hour

// fakeReplica is a node with a replica of the only partition.
type fakeReplica struct {
	leadsFrom, leadsUntil time.Duration
	frozenFrom            time.Duration
	commit                time.Duration // how long an ack takes
	acks                  atomic.Int64
}

func (f *fakeReplica) serve(ctx context.Context, c Call, now time.Duration) (Reply, error) {
	leads := now >= f.leadsFrom && now < f.leadsUntil
	switch {
	case now >= f.frozenFrom:
		<-ctx.Done()
		return Reply{}, ctx.Err()
	case c.Op == OpPeek && leads:
		return Reply{Ready: map[uint16]int{0: 0}}, nil
	case c.Op == OpPeek:
		return Reply{}, nil
	case !leads:
		return Reply{}, broker.ErrNotLeader
	}
	f.acks.Add(1)
	if !sleep.For(ctx, f.commit) {
		return Reply{}, ctx.Err()
	}
	return Reply{Codes: make([]protocol.Code, len(c.Receipts))}, nil
}

// ackThroughEdge returns the result of an ack on a node without a replica, and how long it took.
func ackThroughEdge(t *testing.T, first, second *fakeReplica) (time.Duration, error) {
	began, nodes := time.Now(), map[string]*fakeReplica{"first": first, "second": second}
	hook := &catalog.Webhook{ID: "c1", Pull: &catalog.Pull{Name: "jobs"}}
	current := &catalog.Catalog{Partitions: [][]string{{"first", "second"}}, Webhooks: []*catalog.Webhook{hook}}
	r := New(Options{
		Self: "edge", Catalog: func() *catalog.Catalog { return current },
		Leader: func(uint16) (string, bool) { return "first", true },
		Call: func(ctx context.Context, node string, req []byte) ([]byte, error) {
			var c Call
			err := json.Unmarshal(req, &c)
			if err != nil {
				return nil, err
			}
			reply, err := nodes[node].serve(ctx, c, time.Since(began))
			if err != nil {
				return nil, err
			}
			head, err := json.Marshal(reply)
			return wire.AppendBytes(nil, head), err
		},
	})
	defer r.Close()
	receipt := SignerOf(hook).Append(nil, Receipt{Topic: "jobs"})
	results, err := r.Settle(t.Context(), hook, []string{string(receipt)}, Call{Op: OpAck})
	if err != nil {
		t.Fatal(err)
	}
	return time.Since(began), results[0]
}

func TestAnAckWaitsForASlowLeader(t *testing.T) {
	for _, commit := range []time.Duration{time.Second, 2400 * time.Millisecond, 9 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			slow := &fakeReplica{leadsUntil: never, frozenFrom: never, commit: commit}
			took, err := ackThroughEdge(t, slow, &fakeReplica{frozenFrom: never})
			if err != nil || took != commit || slow.acks.Load() != 1 {
				t.Errorf("got %v after %v and %d calls, want success after %v and one call", err, took, slow.acks.Load(), commit)
			}
		})
	}
}

func TestAnAckLeavesALeaderThatIsReplaced(t *testing.T) {
	for name, c := range map[string]struct {
		first            *fakeReplica
		replaced, within time.Duration
	}{
		"frozen":                {&fakeReplica{leadsUntil: never, frozenFrom: time.Millisecond, commit: never}, time.Second, 2100 * time.Millisecond},
		"hung disk":             {&fakeReplica{leadsUntil: 3 * time.Second, frozenFrom: never, commit: never}, 3 * time.Second, 4100 * time.Millisecond},
		"slow, and then frozen": {&fakeReplica{leadsUntil: never, frozenFrom: 3 * time.Second, commit: never}, 3500 * time.Millisecond, 4100 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				took, err := ackThroughEdge(t, c.first, &fakeReplica{leadsFrom: c.replaced, leadsUntil: never, frozenFrom: never})
				if err != nil || took > c.within {
					t.Errorf("got %v after %v, want success within %v", err, took, c.within)
				}
			})
		})
	}
}

func TestAnAckThatNoLeaderCompletesEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		took, err := ackThroughEdge(t, &fakeReplica{leadsUntil: never, frozenFrom: never, commit: never}, &fakeReplica{frozenFrom: never})
		if protocol.CodeOf(err) != protocol.OutcomeUnknown || took != settlePatience {
			t.Errorf("got %v after %v, want %s after %v", err, took, protocol.OutcomeUnknown, settlePatience)
		}
	})
}
