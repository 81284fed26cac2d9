package pusher

import (
	"net/url"

	"github.com/pushd/pushd/edge/api"
)

// pusherEvent names what cannot be scheduled, in errors.
const pusherEvent = "a Pusher event"

// timing has the fields that schedule an event in pushd's own API. The Pusher protocol cannot report or cancel a
// pending event, so they are refused.
type timing struct {
	Delay          text `json:"delay"`
	PublishAt      text `json:"publish_at"`
	PublishAtCamel text `json:"publishAt"`
}

func (t *timing) refuseDelay() error {
	for _, field := range []struct {
		name  string
		value text
	}{{"delay", t.Delay}, {"publish_at", t.PublishAt}, {"publishAt", t.PublishAtCamel}} {
		if field.value.isEmpty() {
			continue
		}
		if err := api.RefuseDelay(pusherEvent, url.Values{field.name: {string(field.value)}}); err != nil {
			return err
		}
	}
	return nil
}
