package api

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// RefuseDelay returns an error if params have a delay or publish_at, in any spelling, that asks to publish later. Ways
// of publishing that cannot schedule call it, because ignoring the option would publish the event early. what names
// their events, as in "a Pusher event".
func RefuseDelay(what string, params url.Values) error {
	for param, values := range params {
		if option := wire.PublishOption(param); isTimeOption(option) && !isImmediate(option, values) {
			return protocol.BadRequest.Errorf("%s cannot be scheduled; remove %s, or publish with POST /v1/topics/{topic}/events", what, protocol.Quote(param))
		}
	}
	return nil
}

// RefuseDelayedRequest is [RefuseDelay] for a request's URL, and for its headers Pushd-Delay and Pushd-Publish-At.
func RefuseDelayedRequest(what string, r *http.Request) error {
	for pair := range strings.SplitSeq(r.URL.RawQuery, "&") { // does not allocate, unlike parsing every query
		if name, _, _ := strings.Cut(pair, "="); isTimeOption(wire.PublishOption(name)) {
			params, _ := url.ParseQuery(pair) // a malformed value is no time
			if err := RefuseDelay(what, params); err != nil {
				return err
			}
		}
	}
	return RefuseDelay(what, url.Values{"delay": r.Header["Pushd-Delay"], "publish_at": r.Header["Pushd-Publish-At"]})
}

func isTimeOption(option string) bool { return option == "delay" || option == "publish_at" }

// isImmediate reports whether an immediate publish does what these values of a scheduling option ask for.
func isImmediate(option string, values []string) bool {
	for _, value := range values {
		if s, err := wire.ParseSchedule(url.Values{option: {value}}); err != nil || needsScheduling(s) {
			return false
		}
	}
	return true
}

// needsScheduling reports whether s, which may be nil, has more than a delay of 0s.
func needsScheduling(s *protocol.Schedule) bool {
	return s != nil && (s.Key != "" || s.Delay == nil || *s.Delay != 0)
}
