package webhook

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/pulls"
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
	err = c.d.pulls.CallLeaders(ctx, w, pulls.Call{Op: pulls.OpList, State: state, Limit: limit}, protocol.NoLeader, func(r pulls.Reply) {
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
	err = c.d.pulls.CallLeaders(ctx, w, pulls.Call{Op: pulls.OpRetry, Retry: q}, protocol.OutcomeUnknown, func(r pulls.Reply) { done.Retried += r.Count })
	return done, err
}

// diagnose adds what only the leaders know to a consumer's description. It takes the excluded events out of the lag, and
// returns why old events are unfinished: nobody pulls them, or a job hangs or fails.
func (c Consumers) diagnose(ctx context.Context, w *catalog.Webhook, v *protocol.Consumer) string {
	old := v.Lag.OldestMS >= unpulledAfter.Milliseconds()
	if !old && (len(v.Types) == 0 || v.Lag.Events == 0) {
		return ""
	}
	var excluded uint64
	var stuck stuckJobs
	var pulled, leasable bool
	for _, r := range c.d.askAll(ctx, question{ID: w.ID}) {
		stuck, pulled, leasable = stuck.or(r.Stuck), pulled || r.Pulled || r.silent, leasable || r.Leasable
		excluded += r.Excluded
	}
	if v.Lag.Events = max(v.Lag.Events-min(v.Lag.Events, excluded), uint64(v.Leased)); !old {
		return ""
	}
	unpulled := ""
	if v.Leased == 0 && leasable && !pulled {
		unpulled = "events are ready, but no worker is pulling them"
	}
	return joinReasons(unpulled, stuck.Hung, stuck.Failing)
}

// pulledLately reports whether this node has seen a worker of a consumer. d.mu is held.
func (d *Dispatcher) pulledLately(e *endpoint) bool {
	return d.pulls.Waiting(e.hook.ID) > 0 || time.Since(e.pull.lastTake) < unpulledAfter
}
