package api

import (
	"cmp"
	"net/http"

	"github.com/pushd/pushd/edge/auth"
	"github.com/pushd/pushd/protocol"
)

// End returns the handler of POST /v1/topics/{topic}/end. The body is the optional payload of the last event.
func (a *Publishing) End(topics TopicReader) Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		p, err := parseEnd(r)
		if err != nil {
			return err
		}
		return a.withPayload(w, r, a.EventBytes, func(body []byte) error {
			if len(body) > 0 {
				p.Event.Data, p.Event.ContentType = body, cmp.Or(p.Event.ContentType, r.Header.Get("Content-Type"))
			}
			if err := a.admitPermitted(PrincipalOf(r), &p); err != nil {
				return err
			}
			if err := PrincipalOf(r).Spend(1); err != nil {
				return err
			}
			p.Event.Type, p.Event.End = protocol.EndType, true
			result := a.publishTraced(r, p)
			if result.Err != nil {
				return result.Err
			}
			// Describing the topic waits for the local replica, which then rejects ephemeral events too.
			_, _ = topics.Topic(r.Context(), p.Event.Topic)
			if !result.Duplicate {
				a.ended.Add(1)
			}
			if result.Duplicate && result.ID == "" { // the end event has expired, and with it its id and time
				return WriteJSON(w, http.StatusOK, map[string]any{"topic": result.Topic, "offset": result.Offset, "epoch": result.Epoch, "duplicate": true})
			}
			a.answerPublish(w, r, p.Ack, &result.Published)
			return nil
		})
	}
}

// Ended returns how many topics clients have ended through this node.
func (a *Publishing) Ended() uint64 { return a.ended.Load() }

// parseEnd authorizes a request to end a topic and reads its attributes. It ignores an id: ending is idempotent.
func parseEnd(r *http.Request) (p protocol.Publish, err error) {
	topic := r.PathValue("topic")
	if err := protocol.CheckTopic(topic); err != nil {
		return p, err
	}
	if protocol.IsSystemTopic(topic) {
		return p, protocol.Forbidden.Errorf("topic %s is a system topic and cannot end", protocol.Quote(topic))
	}
	if err := PrincipalOf(r).Require(auth.End, topic); err != nil {
		return p, err
	}
	switch p, err = parseAttributes(r, topic); {
	case err != nil:
	case p.Event.Type != "" && p.Event.Type != protocol.EndType:
		err = protocol.BadEventType.Errorf("event type %s: the end of a topic has the type %s; put details into its payload or headers", protocol.Quote(p.Event.Type), protocol.EndType)
	case needsScheduling(p.Schedule):
		err = protocol.BadRequest.Errorf("the end of a topic cannot be scheduled; remove delay, publish_at and schedule_key")
	case p.Ack == protocol.AckNone || p.Producer != nil:
		err = protocol.BadRequest.Errorf("the end of a topic is always stored, exactly once; remove Pushd-Ack: none and the Pushd-Producer headers")
	}
	p.Event.ID, p.Event.Type, p.Schedule = "", "", nil
	return p, err
}
