package pusher

import (
	"cmp"
	"context"
	"slices"

	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/edge/internal/users"
	"github.com/pushd/pushd/protocol"
)

// trigger is the body of POST /events, or an element of a batch.
type trigger struct {
	Name     string                                   `json:"name"`
	Data     text                                     `json:"data"`
	Channel  string                                   `json:"channel"`
	Channels *[maxTriggerChannels + 1]element[string] `json:"channels"`
	SocketID string                                   `json:"socket_id"`
	Info     string                                   `json:"info"`
	timing
}

// batch has validated events, and for each the attributes to return.
type batch struct {
	events  []protocol.Publish
	lookups []lookup
	hasInfo bool
}

func (r *request) trigger() (object, error) {
	var t trigger
	if err := decode(r.body, &t, "the body", `{"name":"…","data":"…","channels":["…"]}`); err != nil {
		return nil, err
	}
	var b batch
	if err := r.admit(&b, &t); err != nil {
		return nil, err
	}
	infos, err := r.publish(&b)
	if infos == nil {
		return object{}, err
	}
	return byChannel(b.lookups, infos), nil
}

func (r *request) triggerBatch() (object, error) {
	var body struct {
		Batch *[maxBatchEvents + 1]element[trigger] `json:"batch"`
		timing
	}
	switch err := decode(r.body, &body, "the body", `{"batch":[{"name":"…","data":"…","channel":"…"}]}`); {
	case err != nil:
		return nil, err
	case body.Batch == nil:
		return nil, protocol.BadRequest.Errorf(`"batch" is required: a list of events`)
	}
	if err := body.refuseDelay(); err != nil {
		return nil, err
	}
	triggers := valuesOf(body.Batch[:])
	if len(triggers) > maxBatchEvents {
		return nil, protocol.BadRequest.Errorf("the batch has at least %d events, at most %d are allowed", len(triggers), maxBatchEvents)
	}
	var b batch
	for i := range triggers {
		err := r.admit(&b, &triggers[i])
		if err == nil && len(b.events) != i+1 {
			err = protocol.BadRequest.Errorf("an event in a batch must have exactly one channel")
		}
		if err != nil {
			e := api.ErrorOf(err)
			return nil, e.Code.Errorf("batch[%d]: %s; no event was triggered", i, e.Detail)
		}
	}
	infos, err := r.publish(&b)
	if infos == nil {
		return object{}, err
	}
	return object{"batch": infos}, nil
}

func (t *trigger) channels() (names []string) {
	if t.Channels != nil {
		names = valuesOf(t.Channels[:])
	}
	if t.Channel != "" {
		names = append(names, t.Channel)
	}
	return names
}

func (t *trigger) check(channels []string) error {
	switch {
	case t.Name == "":
		return protocol.BadEventType.Errorf(`"name" is required: the name of the event`)
	case isReserved(t.Name):
		return protocol.BadEventType.Errorf("name %s: the prefixes pusher: and pusher_internal: are reserved", protocol.Quote(t.Name))
	case t.Data == nil:
		return protocol.BadRequest.Errorf(`"data" is required: the payload as a string`)
	case len(channels) == 0:
		return protocol.BadTopic.Errorf(`"channel" or "channels" is required`)
	case len(channels) > maxTriggerChannels:
		return protocol.TooManyTopics.Errorf("the event has at least %d channels, at most %d are allowed", len(channels), maxTriggerChannels)
	case t.SocketID != "":
		return checkSocketID(t.SocketID)
	}
	return nil
}

// admit validates a trigger and adds one event per channel to b.
func (r *request) admit(b *batch, t *trigger) error {
	channels := t.channels()
	if err := cmp.Or(t.check(channels), t.refuseDelay()); err != nil {
		return err
	}
	wanted, err := parseAttributes(t.Info)
	if err != nil {
		return err
	}
	b.hasInfo = b.hasInfo || t.Info != ""
	event := newEvent(t.Name, t.Data, t.SocketID)
	for i, channel := range channels {
		if slices.Contains(channels[:i], channel) {
			continue
		}
		p := protocol.Publish{Event: event}
		if p.Event.Topic, err = topicOf(r.app.id, channel); err != nil {
			return err
		}
		if r.app.settings.Load().Ephemeral && !isCache(channel) {
			p.Ack = protocol.AckNone
		}
		if err := r.publishing.Admit(nil, &p); err != nil {
			return err
		}
		b.events, b.lookups = append(b.events, p), append(b.lookups, lookup{p.Event.Topic, wanted})
	}
	return nil
}

// publish returns the attributes for each event, nil if none were requested. It looks them
// up first: a failure afterwards would make the caller repeat events that were delivered.
// A silent node only lowers the counts, since delivery matters more than they do.
func (r *request) publish(b *batch) (infos []object, err error) {
	if err := api.RefuseDelayedRequest(pusherEvent, r.Request); err != nil {
		return nil, err
	}
	if b.hasInfo {
		if infos, err = r.lookUp(question{partial: true}, b.lookups); err != nil {
			return nil, err
		}
	}
	r.app.ensureRetention(r.Context())
	ctx, cancel := context.WithTimeout(r.Context(), publishTimeout)
	defer cancel()
	var published uint64
	var failure *protocol.Error
	for _, result := range r.publishing.Broker.PublishBatch(ctx, b.events) {
		if result.Err == nil {
			published++
		} else if e := api.ErrorOf(result.Err); failure == nil || failure.Code == protocol.TopicEnded || isUncertain(e) {
			failure = e
		}
	}
	r.app.triggered.Add(published)
	r.publishing.Published.Add(published)
	users.CountPublished(ctx, int(published))
	switch {
	case failure == nil:
		return infos, nil
	case published > 0 && failure.Code == protocol.TopicEnded: // not 503, which invites a retry
		return nil, failure.Code.Errorf("%d of %d events were triggered; %s", published, len(b.events), failure.Detail)
	case published > 0 || isUncertain(failure):
		return nil, protocol.OutcomeUnknown.Errorf("only %d of %d events are confirmed (%s); a retry may deliver events twice", published, len(b.events), failure.Code)
	}
	return nil, failure
}

func isUncertain(e *protocol.Error) bool {
	return e.Code == protocol.OutcomeUnknown || e.Code == protocol.StoreTimeout
}
