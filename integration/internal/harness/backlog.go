package harness

import (
	"bytes"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

// FinishBacklog has four workers acknowledge the offsets 1 to n of a consumer's only topic. Each job's payload must be
// its offset, padded with spaces.
func FinishBacklog(nodes []*Process, consumer string, n uint64) {
	t := nodes[0].T
	t.Helper()
	acked := make([]atomic.Bool, n+1)
	var finished atomic.Uint64
	var workers sync.WaitGroup
	for i := range 4 {
		c := NewPatientClient(t, nodes, i, ReadyWithin)
		workers.Go(func() {
			seen, progress := uint64(0), time.Now()
			for seen < n && !t.Failed() {
				offsets, err := finishBatch(nodes[0], c, consumer, n)
				for _, offset := range offsets {
					if !acked[offset].Swap(true) {
						finished.Add(1)
					}
				}
				if now := finished.Load(); now > seen {
					seen, progress = now, time.Now()
				} else if time.Since(progress) > ReadyWithin {
					t.Errorf("consumer %s: got %d of %d jobs, and then %v", consumer, seen, n, err)
				}
			}
		})
	}
	if workers.Wait(); t.Failed() {
		t.FailNow()
	}
}

// finishBatch pulls once, and returns the offsets that it has acknowledged. Its errors are worth a retry.
func finishBatch(p *Process, c *client.Client, consumer string, last uint64) (offsets []uint64, err error) {
	pulled, err := c.Pull(p.T.Context(), consumer, client.PullOptions{Limit: protocol.MaxPullEvents, Wait: 200 * time.Millisecond, Lease: ReadyWithin / 2})
	if len(pulled.Gaps) > 0 {
		p.T.Errorf("consumer %s: got gaps %v, want none", consumer, pulled.Gaps)
	}
	if err != nil || len(pulled.Events) == 0 {
		return nil, err
	}
	var receipts []string
	for _, e := range pulled.Events {
		if e.Offset > last || string(bytes.TrimRight(e.Data, " ")) != fmt.Sprint(e.Offset) {
			p.T.Errorf("consumer %s: got offset %d of %d with data %.20q", consumer, e.Offset, last, e.Data)
			return nil, nil
		}
		receipts = append(receipts, e.Receipt)
	}
	results, err := c.Ack(p.T.Context(), consumer, receipts)
	if err != nil {
		return nil, err
	}
	for i, rejection := range results {
		if rejection == nil {
			offsets = append(offsets, pulled.Events[i].Offset)
		}
	}
	return offsets, nil
}
