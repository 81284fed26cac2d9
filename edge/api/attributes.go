package api

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// parseAttributes reads what the URL and the HTTP headers say about the events of a
// request. topic is that of the path, or "". A value given in both places must be the same.
func parseAttributes(r *http.Request, topic string) (p protocol.Publish, err error) {
	h := r.Header
	if err := checkOptionHeaders(h); err != nil {
		return p, err
	}
	p.Event = protocol.Event{Topic: topic, Type: h.Get("Pushd-Event-Type"), Headers: keptHeaders(h)}
	if p.Event.ID, err = eventID(h); err != nil {
		return p, err
	}
	ack, ifMatch := h.Get("Pushd-Ack"), strings.Join(h["If-Match"], ",")
	conditional := h["If-Match"] != nil
	if r.URL.RawQuery != "" {
		options, err := ParseQuery(r)
		if err == nil {
			options, err = wire.PublishOptions(options)
		}
		if err != nil {
			return p, err
		}
		if err := cmp.Or(fromQuery(options, &p.Event), agree("ack", &ack, options["ack"]...), agree("if_match", &ifMatch, options["if_match"]...)); err != nil {
			return p, err
		}
		if p.Schedule, err = wire.ParseSchedule(options); err != nil {
			return p, err
		}
		if p.Schedule != nil && h.Get("Pushd-Schedule-Key") != "" {
			return p, errOptionHeader("Pushd-Schedule-Key", "schedule_key")
		}
		conditional = conditional || options.Has("if_match")
	}
	if p.Ack, err = ParseAck(ack); err != nil {
		return p, err
	}
	if conditional {
		n, err := wire.ParseIfMatch(ifMatch, p.Ack)
		if err != nil {
			return p, err
		}
		p.IfMatch = &n
	}
	p.Producer, err = parseProducer(h, p.Ack)
	return p, err
}

// optionHeaders are the headers that a publish reads, and Pushd-Topic, which another cluster's webhook sends to it.
var optionHeaders = []string{"Pushd-Event-Id", "Pushd-Event-Type", "Pushd-Ack", "Pushd-Producer", "Pushd-Producer-Epoch", "Pushd-Producer-Seq", "Pushd-Topic"}

// checkOptionHeaders refuses a header such as Pushd-Delay or Pushd-Type, which names an option but would be ignored.
func checkOptionHeaders(h http.Header) error {
	for name, values := range h {
		option, ok := strings.CutPrefix(name, "Pushd-")
		if !ok || strings.HasPrefix(name, headerPrefix) || slices.Contains(optionHeaders, name) || wire.PublishOption(option) == "" {
			continue
		}
		meant, err := wire.PublishOptions(url.Values{option: values})
		if err != nil {
			return protocol.BadRequest.Errorf("header %s: %s", protocol.Quote(name), ErrorOf(err).Detail)
		}
		option = wire.PublishOption(option)
		schedules := isTimeOption(option) || option == "schedule_key"
		if len(meant) == 0 || isTraceHeader(option) || schedules && isImmediate(option, values) { // the event is delivered as intended
			continue
		}
		return errOptionHeader(name, option)
	}
	return nil
}

func errOptionHeader(name, option string) error {
	return protocol.BadRequest.Errorf("the header %s is not supported; use the URL parameter %s", protocol.Quote(name), option)
}

// fromQuery applies the options of the URL, which unlike HTTP headers can hold any UTF-8 text.
func fromQuery(options url.Values, e *protocol.Event) (err error) {
	for name, values := range options {
		switch value := values[0]; name {
		case "id":
			if value == "" {
				return errNoEventID("the parameter")
			}
			err = agree(name, &e.ID, value)
		case "topic":
			err = agree(name, &e.Topic, value)
		case "type":
			err = agree(name, &e.Type, value)
		case "content_type":
			e.ContentType = value
		case "data", "data_base64":
			err = protocol.BadRequest.Errorf("%s is not a URL parameter; send the payload as the body", name)
		default:
			if header, ok := strings.CutPrefix(name, wire.HeaderOption); ok {
				err = agree(name, headerSlot(e, strings.ToLower(header)), value)
			}
		}
		if err != nil {
			return err
		}
	}
	for _, name := range []string{"traceparent", "tracestate"} {
		if options.Has(name) { // overrides the HTTP header, which a proxy may have added
			*headerSlot(e, name) = options.Get(name)
		}
	}
	return nil
}

// headerSlot returns the value of an event's header, adding the header if necessary.
func headerSlot(e *protocol.Event, name string) *string {
	at, found := slices.BinarySearchFunc(e.Headers, name, func(h protocol.Header, name string) int { return strings.Compare(h.Name, name) })
	if !found {
		e.Headers = slices.Insert(e.Headers, at, protocol.Header{Name: name})
	}
	return &e.Headers[at].Value
}

// agree sets a field, and returns an error if the request gives it different values.
func agree(name string, field *string, values ...string) error {
	for _, value := range values {
		if *field != "" && value != "" && *field != value {
			return protocol.BadRequest.Errorf("%s is given as both %s and %s; send only one of them", protocol.Quote(name), protocol.Quote(value), protocol.Quote(*field))
		}
		*field = cmp.Or(value, *field)
	}
	return nil
}

// inherit gives the event at index i of a batch the request's attributes that it lacks. An id
// is derived from the request's, so that retrying the request is safe.
func inherit(e, request *protocol.Event, i int) {
	e.Topic, e.Type = cmp.Or(e.Topic, request.Topic), cmp.Or(e.Type, request.Type)
	if e.ID == "" && request.ID != "" {
		e.ID = request.ID + "/" + strconv.Itoa(i)
	}
	for _, h := range request.Headers {
		if !isExcessTrace(e.Headers, h) && !slices.ContainsFunc(e.Headers, func(own protocol.Header) bool { return strings.EqualFold(own.Name, h.Name) }) {
			*headerSlot(e, h.Name) = h.Value
		}
	}
}

// isExcessTrace reports whether h is a trace header that does not fit beside the others.
// It is dropped, because a proxy's tracing must not fail the event.
func isExcessTrace(others []protocol.Header, h protocol.Header) bool {
	size := len(h.Name) + len(h.Value)
	for _, other := range others {
		size += len(other.Name) + len(other.Value)
	}
	return isTraceHeader(h.Name) && (len(others) >= protocol.MaxHeaders || size > protocol.MaxHeaderBytes)
}

func isTraceHeader(name string) bool {
	return strings.EqualFold(name, "traceparent") || strings.EqualFold(name, "tracestate")
}
