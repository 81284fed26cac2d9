package client

import (
	"context"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/sleep"
)

// maxConfirmations allows for a confirmation that is late itself. On a slow network, all of them are.
const maxConfirmations = 2

// confirm extends a lease that may have expired, or may do so before handle first extends it. The lease began at an
// unknown time after asked, when its pull was sent. After an error, another worker may have the event.
func (w *worker) confirm(ctx context.Context, d LeasedEvent, asked time.Time) error {
	for range maxConfirmations {
		if w.stopping() || ageOf(asked) < max(d.Lease, protocol.MinLease)*2/3 {
			break
		}
		asked = time.Now()
		err := w.extendThroughOutage(ctx, d.Receipt)
		if err != nil {
			return err
		}
	}
	return nil
}

// extendThroughOutage retries for [Options].MaxWait, even after a proxy's refusal. That may outlast the lease, which a
// server still extends unless the event has moved on.
func (w *worker) extendThroughOutage(ctx context.Context, receipt string) error {
	ctx, cancel := context.WithTimeout(ctx, w.client.options.MaxWait)
	defer cancel()
	for failures := 1; ; failures++ {
		server := w.client.Server()
		err := w.submit(ctx, w.extend, receipt, NackOptions{})
		if !fromProxy(err) || ctx.Err() != nil {
			return err
		}
		w.client.leave(server)
		sleep.For(ctx, w.client.backoff(failures, err))
	}
}

// ageOf asks both clocks, because the monotonic one can stop during a suspend, and the wall clock can be set back.
func ageOf(t time.Time) time.Duration { return max(time.Since(t), time.Since(t.Round(0))) }
