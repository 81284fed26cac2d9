package pulls

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/sleep"
)

// settlement is an ack, nack, release or extend on the node that serves the worker.
type settlement struct {
	r        *Router
	hook     *catalog.Webhook
	call     Call // without partition and receipts
	receipts []Receipt
	results  []error
}

// Settle sends an ack, nack, release or extend to the leaders of the receipts' topics. It returns one result per receipt,
// once the change is replicated.
func (r *Router) Settle(ctx context.Context, w *catalog.Webhook, texts []string, call Call) ([]error, error) {
	name := w.Pull.Name
	call.ID = w.ID
	s := settlement{r, w, call, make([]Receipt, len(texts)), make([]error, len(texts))}
	signer := SignerOf(w)
	var valid []int
	for i, text := range texts {
		var ok bool
		if s.receipts[i], ok = signer.parse(text); ok {
			valid = append(valid, i)
		} else {
			s.results[i] = protocol.BadReceipt.Errorf("this is not a receipt of consumer %s; send it as the pull returned it", name)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, settlePatience)
	defer cancel()
	s.route(ctx, valid, false, firstPause)
	if r.o.Catalog().Webhook(w.ID) == nil {
		return nil, NoSuchConsumer(name)
	}
	return s.results, nil
}

// route sends receipts to the partitions of their topics. Each partition is retried by itself, by the routing table of
// that time.
func (s *settlement) route(ctx context.Context, indexes []int, again bool, pause time.Duration) {
	current, parts := s.r.o.Catalog(), map[uint16][]int{}
	if current.Webhook(s.hook.ID) == nil {
		return
	}
	for _, i := range indexes {
		p := current.PartitionOf(s.receipts[i].Topic)
		parts[p] = append(parts[p], i)
	}
	var sending sync.WaitGroup
	defer sending.Wait()
	for p, part := range parts {
		sending.Go(func() {
			if left, unknown := s.send(ctx, p, part, again); len(left) > 0 && sleep.For(ctx, pause) {
				s.route(ctx, left, unknown, min(2*pause, maxSettlePause))
			}
		})
	}
}

// send makes one call and notes its results. It returns the receipts to retry, and whether they may have had an effect.
func (s *settlement) send(ctx context.Context, partition uint16, indexes []int, again bool) (left []int, unknown bool) {
	call := s.call
	call.Partition, call.Again = partition, again
	for _, i := range indexes {
		call.Receipts = append(call.Receipts, s.receipts[i])
	}
	r, err := s.r.callLeader(ctx, s.hook, &call)
	unknown = again || err != nil && !errors.Is(err, broker.ErrNotLeader) && !errors.Is(err, broker.ErrUnreachable)
	failure := protocol.NoLeader
	if unknown {
		failure = protocol.OutcomeUnknown
	}
	for k, i := range indexes {
		switch {
		case err != nil || len(r.Codes) != len(indexes) || r.Codes[k] == protocol.NoLeader:
			if s.results[i] = errUnavailable(err, failure); protocol.CodeOf(err) != protocol.DiskFull {
				left = append(left, i)
			}
		case r.Codes[k] == "":
			s.results[i] = nil
		default:
			s.results[i] = r.Codes[k].Errorf("this lease has ended: the event was given back, leased again or finished")
		}
	}
	return left, unknown
}
