package api

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"unicode/utf8"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// CloudHandshake responds to the validation request of a CloudEvents sender (HTTP Web Hooks
// §4.1) on a publish route. It returns false, and writes nothing, for any other request.
// The handshake grants no permission: each delivery is authenticated as usual.
func CloudHandshake(w http.ResponseWriter, r *http.Request, route *Route) bool {
	origin, topic := r.Header.Get("WebHook-Request-Origin"), r.PathValue("topic")
	if r.Method != http.MethodOptions || origin == "" || !route.Read || route.Methods[http.MethodPost] == nil {
		return false
	}
	if topic != "" && (protocol.CheckTopic(topic) != nil || protocol.IsSystemTopic(topic)) {
		return false
	}
	AllowDeliveries(w, r, route.Allow())
	return true
}

// AllowDeliveries answers an OPTIONS request, and consents to webhooks from the origin that it names.
func AllowDeliveries(w http.ResponseWriter, r *http.Request, methods string) {
	w.Header().Set("Allow", methods)
	if origin := r.Header.Get("WebHook-Request-Origin"); origin != "" {
		w.Header().Set("WebHook-Allowed-Origin", origin)
		w.Header().Set("WebHook-Allowed-Rate", "*")
	}
	w.WriteHeader(http.StatusOK)
}

// isCloudBinary reports whether a request is a CloudEvent in binary mode, or is meant to be
// one but lacks ce-specversion.
func isCloudBinary(h http.Header) bool {
	return (h.Get("Ce-Specversion") != "" || h["Ce-Id"] != nil && h["Ce-Source"] != nil) && !strings.HasPrefix(MediaOf(h.Get("Content-Type")), "application/cloudevents")
}

// cloudBinary reads the attributes of a CloudEvent in binary mode from the ce- headers.
func cloudBinary(h http.Header, contentType string) (protocol.Event, error) {
	attributes := map[string]string{"datacontenttype": contentType}
	for name, values := range h {
		attribute, ok := strings.CutPrefix(strings.ToLower(name), wire.CloudHeader)
		if !ok {
			continue
		}
		var value string
		if err := agree(name, &value, values...); err != nil {
			return protocol.Event{}, err
		}
		if attributes[attribute] = decodeCloudHeader(value); !utf8.ValidString(attributes[attribute]) {
			return protocol.Event{}, protocol.BadHeader.Errorf("header %s: %s is not percent-encoded UTF-8", name, protocol.Quote(value))
		}
	}
	return wire.CloudEvent(attributes)
}

// decodeCloudHeader unquotes and percent-decodes a value (HTTP binding §3.1.3.2). Some SDKs
// do not encode at all, so a value with a stray % is taken literally.
func decodeCloudHeader(value string) string {
	value = unquote(value)
	if decoded, err := url.PathUnescape(value); err == nil {
		return decoded
	}
	return value
}

// unquote returns the contents of a quoted-string (RFC 9110 §5.6.4). Other text is unchanged.
func unquote(value string) string {
	if !strings.HasPrefix(value, `"`) {
		return value
	}
	var text []byte
	for i, last := 1, len(value)-1; i <= last; i++ {
		switch {
		case value[i] == '"' && i == last:
			return string(text)
		case value[i] == '"':
			return value
		case value[i] == '\\' && i < last:
			i++
		}
		text = append(text, value[i])
	}
	return value
}

// mergeCloud combines a single CloudEvent with the attributes of its request.
func mergeCloud(e protocol.Event, request *protocol.Event) (protocol.Event, error) {
	if request.ID != "" && request.ID != e.ID {
		return e, protocol.BadEventID.Errorf("the CloudEvent's id is %s, but the request says %s; send only one of them", protocol.Quote(e.ID), protocol.Quote(request.ID))
	}
	e.Topic = request.Topic
	err := agree("type", &e.Type, request.Type)
	for _, h := range request.Headers {
		if !isExcessTrace(e.Headers, h) {
			err = cmp.Or(err, agree(h.Name, headerSlot(&e, h.Name), h.Value))
		}
	}
	return e, err
}

// cloudItem reads one event in structured mode. Without a topic from the URL, the event
// must name one.
func (a *Publishing) cloudItem(item json.RawMessage, topic string, ack protocol.Ack) (p protocol.Publish, err error) {
	if err := checkLong(item); err != nil {
		return p, err
	}
	p.Ack = ack
	if p.Event, err = wire.ParseCloudEvent(item); err != nil {
		return p, err
	}
	if p.Event.Topic = cmp.Or(topic, p.Event.Topic); p.Event.Topic == "" {
		return p, protocol.BadTopic.Errorf("the CloudEvent names no topic; name it in the extension topic or as subject, or post to /v1/topics/{topic}/events")
	}
	return p, nil
}
