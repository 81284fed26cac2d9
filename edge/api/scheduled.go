package api

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"

	"github.com/pushd/pushd/edge/auth"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// Scheduler manages pending events, see broker.Scheduler. A [Publisher] schedules them.
type Scheduler interface {
	// Cancel removes the pending event of a key. Calls with the same requestID have the same result, unless it is "".
	Cancel(ctx context.Context, topic, key, requestID string) (wasPending bool, err error)
	List(ctx context.Context, q protocol.ScheduledQuery) (protocol.ScheduledPage, error)
	// Restore schedules the events of a backup in their order, unless the topic has ended or the key is taken.
	// requestID is as for Cancel.
	Restore(ctx context.Context, events []protocol.ScheduledEvent, requestID string) (stored int, err error)
}

type scheduledAPI struct{ Scheduler }

// ScheduledRoutes returns the routes that cancel, list and restore pending events, none if s is nil.
func ScheduledRoutes(s Scheduler) []Route {
	if s == nil {
		return nil
	}
	a := scheduledAPI{s}
	return []Route{
		{
			Path: "/v1/topics/{topic}/scheduled", Permission: "sched on the topic", Operation: protocol.OperationPublish,
			Methods: On(http.MethodDelete, a.cancel), Options: Takes(http.MethodDelete, "schedule_key"),
		},
		{
			Path: "/v1/scheduled", Permission: "hist on the pattern, and sched on it or admin on $topics",
			Methods: On(http.MethodGet, a.list), Options: Takes(http.MethodGet, "topic", "after", "limit"),
		},
		{
			Path: "/v1/cluster/scheduled", AdminTopic: "$cluster",
			Methods: On(http.MethodPost, a.restore), Options: TakesBody(http.MethodPost, "scheduled"),
		},
	}
}

// cancel serves DELETE /v1/topics/{topic}/scheduled?schedule_key=.
func (a scheduledAPI) cancel(w http.ResponseWriter, r *http.Request) error {
	topic, who := r.PathValue("topic"), PrincipalOf(r)
	if err := cmp.Or(protocol.CheckTopic(topic), who.Require(auth.Schedule, topic)); err != nil {
		return err
	}
	key, requestID, err := parseCancel(r, topic)
	if err != nil {
		return err
	}
	if err := who.Spend(1); err != nil {
		return err
	}
	wasPending, err := a.Cancel(r.Context(), topic, key, requestID)
	if err == nil && !wasPending {
		return protocol.NoSuchSchedule.Errorf("topic %s has no pending event with the schedule_key %s; it may have been published or canceled", protocol.Quote(topic), protocol.Quote(key))
	}
	return WriteDone(w, err)
}

func parseCancel(r *http.Request, topic string) (key, requestID string, err error) {
	keys := slices.Compact(r.URL.Query()["schedule_key"])
	if len(keys) != 1 {
		return "", "", protocol.BadRequest.Errorf("give exactly one schedule_key in the URL; nothing was canceled")
	}
	requestID, err = eventID(r.Header)
	asEvent := protocol.Event{Topic: topic, ID: requestID} // the rules of a publish apply to both
	return keys[0], requestID, cmp.Or(err, wire.CheckScheduleKey(keys[0]), wire.CheckEvent(&asEvent, 0))
}

// list serves GET /v1/scheduled?topic=&after=&limit=.
func (a scheduledAPI) list(w http.ResponseWriter, r *http.Request) error {
	q, limit, err := ParsePage(r)
	if err != nil {
		return err
	}
	pattern, err := protocol.ParseSelector(cmp.Or(q.Get("topic"), "**"))
	if err != nil {
		return err
	}
	if err := authorizeScheduledList(PrincipalOf(r), pattern); err != nil {
		return err
	}
	page, err := a.List(r.Context(), protocol.ScheduledQuery{Pattern: pattern.String(), After: q.Get("after"), Limit: limit})
	if err != nil {
		return err
	}
	w.Header().Set("Cache-Control", "no-store")
	WriteBody(w, http.StatusOK, "application/json", appendScheduledPage(nil, &page))
	return nil
}

// authorizeScheduledList requires more than hist, because subscribers must not see an event before it is due.
func authorizeScheduledList(who *auth.Principal, pattern protocol.Selector) error {
	switch granted := who.RightsTo(pattern); {
	case granted&auth.History == 0:
		return who.Denied(auth.History, pattern.String())
	case granted&auth.Schedule == 0 && who.Require(auth.Admin, "$topics") != nil:
		return who.Denied(auth.Schedule, pattern.String())
	}
	return nil
}

// appendScheduledPage avoids encoding/json, which would rewrite JSON payloads.
func appendScheduledPage(dst []byte, page *protocol.ScheduledPage) []byte {
	dst = append(dst, `{"scheduled":[`...)
	for i := range page.Events {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = wire.AppendScheduledEvent(dst, &page.Events[i])
	}
	dst = append(dst, ']')
	if page.Next != "" {
		dst = wire.AppendString(append(dst, `,"next":`...), page.Next)
	}
	return append(dst, "}\n"...)
}

// restore serves POST /v1/cluster/scheduled. The body has entries of the list.
func (a scheduledAPI) restore(w http.ResponseWriter, r *http.Request) error {
	body, err := readBody(w, r, maxRestoreBody)
	if err != nil {
		return err
	}
	events, err := parseScheduledEvents(body)
	if err != nil {
		return err
	}
	stored, err := a.Restore(r.Context(), events, r.Header.Get("Idempotency-Key"))
	return WriteAnswer(w, map[string]int{"stored": stored}, err)
}

func parseScheduledEvents(body []byte) (events []protocol.ScheduledEvent, err error) {
	var page struct {
		Scheduled *[protocol.MaxBatchEvents + 1]json.RawMessage `json:"scheduled"` // json skips further ones
		Next      string                                        `json:"next"`      // ignored, so that a page can be posted as it is
	}
	switch err := decodeStrict(body, &page, "the body", `{"scheduled":[…]}`); {
	case err != nil:
		return nil, err
	case page.Scheduled == nil:
		return nil, protocol.BadRequest.Errorf("scheduled is required: a list of entries of GET /v1/scheduled")
	case page.Scheduled[protocol.MaxBatchEvents] != nil:
		return nil, protocol.PayloadTooLarge.Errorf("more than %d events in one request; nothing was stored", protocol.MaxBatchEvents)
	}
	for i := 0; page.Scheduled[i] != nil; i++ {
		event, err := wire.ParseScheduledEvent(page.Scheduled[i])
		if err == nil {
			err = checkRestoredSchedule(&event)
		}
		if err != nil {
			return nil, protocol.CodeOf(err).Errorf("event %d of the body: %s; nothing was stored", i+1, ErrorOf(err).Detail)
		}
		events = append(events, event)
	}
	return events, nil
}

// checkRestoredSchedule accepts what a node with any settings may have scheduled. The broker checks sizes.
func checkRestoredSchedule(s *protocol.ScheduledEvent) error {
	e := &s.Event
	switch {
	case e.ID == "":
		return protocol.BadEventID.Errorf("it has no id")
	case e.End || protocol.IsSystemTopic(e.Topic):
		return protocol.BadRequest.Errorf("neither the end of a topic nor an event of a system topic can be scheduled")
	}
	return cmp.Or(protocol.CheckTopic(e.Topic), wire.CheckScheduleKey(s.Key), wire.CheckRestoredEvent(e))
}
