package webhook

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
)

// Events lists a consumer's oldest unfinished events in a state, or in any if it is "".
func (c Consumers) Events(ctx context.Context, name, state string, limit int) (protocol.ConsumerEventList, error) {
	list := protocol.ConsumerEventList{Events: []protocol.ConsumerEvent{}}
	if !slices.Contains([]string{"", protocol.EventLeased, protocol.EventRetrying, protocol.EventReady}, state) {
		return list, protocol.BadRequest.Errorf("state=%s: must be leased, retrying or ready", protocol.Quote(state))
	}
	w, err := c.findCurrent(ctx, name)
	if err == nil {
		err = callerOf(ctx).check(w)
	}
	if err != nil {
		return list, err
	}
	limit = min(cmp.Or(max(limit, 0), protocol.DefaultPageEvents), protocol.MaxPageEvents)
	err = c.d.callLeaders(ctx, w, leaseCall{Op: opList, State: state, Limit: limit}, protocol.NoLeader, func(r leaseReply) {
		list.Events = oldestEvents(append(list.Events, r.Listed...), limit)
	})
	return list, err
}

func oldestEvents(list []protocol.ConsumerEvent, limit int) []protocol.ConsumerEvent {
	slices.SortFunc(list, func(a, b protocol.ConsumerEvent) int {
		return cmp.Or(a.Time.Compare(b.Time), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Offset, b.Offset))
	})
	return list[:min(len(list), limit)]
}

// Retry ends the backoff or delay of the events that a request selects. It returns once that is replicated.
func (c Consumers) Retry(ctx context.Context, name string, q protocol.ConsumerRetry) (done protocol.ConsumerRetried, err error) {
	if q.Topic != "" {
		err = protocol.CheckTopic(q.Topic)
	} else if q.Offset != 0 {
		err = protocol.BadRequest.Errorf("offset: needs a topic")
	}
	if err != nil {
		return done, err
	}
	w, err := c.findCurrent(ctx, name)
	if err == nil {
		err = callerOf(ctx).check(w)
	}
	if err != nil {
		return done, err
	}
	err = c.d.callLeaders(ctx, w, leaseCall{Op: opRetry, Retry: q}, protocol.OutcomeUnknown, func(r leaseReply) { done.Retried += r.Count })
	return done, err
}

// callLeaders sends a call to the leader of each partition until it succeeds, and passes the replies to each, one at a
// time. failure is the code for a partition that does not respond.
func (d *Dispatcher) callLeaders(ctx context.Context, w *catalog.Webhook, call leaseCall, failure protocol.Code, each func(leaseReply)) (err error) {
	ctx, cancel := context.WithTimeout(ctx, settlePatience)
	defer cancel()
	var mu sync.Mutex
	for asked, partitions := 0, len(d.node.Catalog().Partitions); asked < partitions && err == nil; {
		var asking errgroup.Group
		asking.SetLimit(listAtOnce)
		for known := partitions; asked < known; asked++ {
			mine := call
			mine.ID, mine.Partition = w.ID, uint16(asked)
			asking.Go(func() error {
				r, err := d.insist(ctx, w, &mine, failure)
				if err == nil {
					mu.Lock()
					defer mu.Unlock()
					partitions = max(partitions, r.Partitions) // this node may not know of a split
					each(r)
				}
				return err
			})
		}
		err = asking.Wait()
	}
	return err
}

// insist repeats a call to a partition's leader until ctx ends.
func (d *Dispatcher) insist(ctx context.Context, w *catalog.Webhook, call *leaseCall, failure protocol.Code) (leaseReply, error) {
	for pause := findPeriod; ; pause = min(2*pause, idlePeriod) {
		r, err := d.callLeader(ctx, w, call)
		switch {
		case err == nil, protocol.CodeOf(err) == protocol.DiskFull:
			return r, err
		case protocol.CodeOf(err) == protocol.BadRequest:
			return r, protocol.UpgradePending.Errorf("listing and retrying a consumer's events needs every node to be upgraded; retry when the upgrade is complete")
		case d.node.Catalog().Webhook(w.ID) == nil:
			return r, errNoSuchConsumer(w.Pull.Name)
		case !broker.Pause(ctx, pause):
			return r, errUnavailable(err, failure)
		}
	}
}

// diagnose says why a consumer's old events are unfinished: nobody pulls them, or a job hangs or fails.
func (c Consumers) diagnose(ctx context.Context, w *catalog.Webhook, v *protocol.Consumer) string {
	if v.Lag.OldestMS < unpulledAfter.Milliseconds() {
		return ""
	}
	var stuck stuckJobs
	var pulled, leasable bool
	for _, r := range c.d.askAll(ctx, question{ID: w.ID}) {
		stuck, pulled, leasable = stuck.or(r.Stuck), pulled || r.Pulled || r.silent, leasable || r.Leasable
	}
	unpulled := ""
	if v.Leased == 0 && leasable && !pulled {
		unpulled = "events are ready, but no worker is pulling them"
	}
	return joinReasons(unpulled, stuck.Hung, stuck.Failing)
}

// pulledLately reports whether this node has seen a worker of the consumer.
func (q *pullQueue) pulledLately() bool {
	return q.waiting > 0 || time.Since(q.lastTake) < unpulledAfter
}
