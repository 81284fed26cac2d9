package dispatch

import (
	"cmp"
	"context"
	"slices"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/delivery"
	"github.com/pushd/pushd/broker/internal/registration"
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
	return c.d.engine.Events(ctx, w, state, limit)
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
	return c.d.engine.Retry(ctx, w, q)
}

// diagnose adds what only the leaders know to a consumer's description. It takes the excluded events out of the lag, and
// returns why old events are unfinished: nobody pulls them, or a job hangs or fails.
func (c Consumers) diagnose(ctx context.Context, w *catalog.Webhook, v *protocol.Consumer) string {
	old := v.Lag.OldestMS >= delivery.UnpulledAfter.Milliseconds()
	if !old && (len(v.Types) == 0 || v.Lag.Events == 0) {
		return ""
	}
	r := c.d.engine.Report(ctx, w)
	if v.Lag.Events = max(v.Lag.Events-min(v.Lag.Events, r.Excluded), uint64(v.Leased)); !old {
		return ""
	}
	unpulled := ""
	if v.Leased == 0 && r.Leasable && !r.Pulled {
		unpulled = "events are ready, but no worker is pulling them"
	}
	return registration.JoinReasons(unpulled, r.Stuck)
}
