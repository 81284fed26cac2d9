package query

import (
	"cmp"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/edge/internal/pollhead"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// Query is what a reader asks for, by any transport.
type Query struct {
	Values     url.Values // the parameters; options have their canonical names
	Selectors  []protocol.Selector
	After      string
	Start      wire.Start
	Limit      int
	Wait       time.Duration
	OnGapError bool
	Deletions  bool // report the deletion of a topic as a gap, and continue
	OnlyNew    bool // the client has no right to read older events
	Envelope   bool // with SSE: all events as JSON envelopes
	Attendee   *Attendee
	Filter     *protocol.Filter // nil: all events
	Before     *broker.Boundary // nil: the read goes forward
}

// Parse parses a poll or a stream.
func Parse(r *http.Request) (*Query, Format, error) {
	f, err := PickFormat(r.Header.Values("Accept"))
	if err != nil {
		return nil, f, err
	}
	q, err := ParseRead(r)
	if err == nil && len(q.Selectors) == 0 {
		err = protocol.BadTopic.Errorf("no topic named; give at least one topic=…")
	}
	return q, f, err
}

// ParseRead parses the query string. It ignores unknown parameters.
func ParseRead(r *http.Request) (*Query, error) {
	options, err := api.ParseQuery(r)
	if err == nil {
		options, err = wire.ReadOptions(options)
	}
	if err != nil {
		return nil, err
	}
	if topics := options["topic"]; len(topics) > 0 {
		topics[0] = pollhead.UnpackTopics(topics[0]) // only one, which bounds the work
	}
	q, err := parseOptions(r.PathValue("topic"), options)
	if err == nil && q.Before != nil {
		if f, _ := PickFormat(r.Header.Values("Accept")); f == SSE || WantsUpgrade(r) {
			err = errBeforeWaits()
		}
	}
	return q, err
}

// ParseCommand parses the options of a WebSocket command, which have the meaning of a URL's.
// stream is false if the command reads one page.
func ParseCommand(options url.Values, stream bool) (*Query, error) {
	if options.Get("limit") == "0" { // the zero value of a client's struct
		options.Del("limit")
	}
	q, err := parseOptions("", options)
	switch {
	case err != nil:
	case len(q.Selectors) == 0:
		err = protocol.BadTopic.Errorf("no topic named; give topic or topics")
	case stream && q.Before != nil:
		err = errBeforeWaits()
	}
	return q, err
}

// isEncodedList matches a list as JSON or Python prints it, which would select no events.
var isEncodedList = regexp.MustCompile(`(?s)^\[\s*(?:["'].*)?\]$`).MatchString

// parseOptions is the reader of all transports. path is the topic in a URL's path, or "".
func parseOptions(path string, values url.Values) (q *Query, err error) {
	q = &Query{Values: values, After: cmp.Or(values.Get("after"), values.Get("cursor"), lastEventID(values))}
	if q.Selectors, err = parseTopics(path, values["topic"]); err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(values["type"], isEncodedList); i >= 0 {
		return nil, protocol.BadRequest.Errorf("type %s is a list written as text; repeat type for each value", protocol.Quote(values["type"][i]))
	}
	if q.Start, err = wire.ParseStart(q.After, time.Now()); err != nil {
		return nil, err
	}
	if q.Limit, err = api.ParseLimit(values.Get("limit"), protocol.MaxPageEvents); err != nil {
		return nil, err
	}
	if q.Wait, err = api.ParseWait(values.Get("wait")); err != nil {
		return nil, err
	}
	if q.Attendee, err = parseAttendee(values); err != nil {
		return nil, err
	}
	if q.Envelope, err = api.ParseBool(values, "envelope"); err != nil {
		return nil, err
	}
	if q.Deletions, err = api.ParseBool(values, "deletions"); err != nil {
		return nil, err
	}
	if q.Filter, err = parseFilter(values); err != nil {
		return nil, err
	}
	if err = q.parseBefore(); err != nil {
		return nil, err
	}
	q.OnGapError, err = ParseOnGap(values.Get("on_gap"))
	return q, err
}

// parseTopics returns the topic in the path, or those in the topic parameters. A
// parameter may have several topics, separated by commas.
func parseTopics(path string, params []string) ([]protocol.Selector, error) {
	if path != "" {
		if err := protocol.CheckTopic(path); err != nil {
			return nil, err
		}
		if len(params) > 0 {
			return nil, protocol.BadRequest.Errorf("the path has the topic %s already; for several topics use /v1/events?topic=…&topic=…", protocol.Quote(path))
		}
		return protocol.ParseSelectors([]string{strings.Clone(path)}) // without Clone, the topic would keep the whole request in memory
	}
	var names []string
	for _, p := range params {
		for name := range strings.SplitSeq(strings.Clone(p), ",") {
			names = append(names, strings.TrimSpace(name))
		}
	}
	if len(names) == 0 {
		return nil, nil
	}
	return protocol.ParseSelectors(names)
}

// ParseOnGap parses on_gap. isError means that a gap ends the subscription.
func ParseOnGap(s string) (isError bool, err error) {
	switch s {
	case "", "continue":
		return false, nil
	case "error":
		return true, nil
	}
	return false, protocol.BadRequest.Errorf("on_gap=%s: must be error, or omitted to continue after the gap", protocol.Quote(s))
}

// Resume sets the start position of an SSE stream. The header Last-Event-ID takes precedence
// over the parameter of that name, and both over after.
func (q *Query) Resume(r *http.Request) (err error) {
	if id := cmp.Or(r.Header.Get("Last-Event-ID"), lastEventID(q.Values)); id != "" {
		q.After = id
		q.Start, err = wire.ParseStart(id, time.Now())
	}
	return err
}

// lastEventID skips empty values, which EventSource polyfills add on their first request.
func lastEventID(v url.Values) string { return cmp.Or(v["last_event_id"]...) }

// StartNow makes a reader of new events begin at the present time, even if the node can
// read the events only later.
func (q *Query) StartNow() {
	if q.Start.Kind == wire.StartUnset || q.Start.Kind == wire.StartLatest {
		q.Start = wire.Start{Kind: wire.StartTime, Time: time.Now(), Arrival: true}
	}
	if q.Start.Kind == wire.StartLast && q.Start.Time.IsZero() {
		q.Start.Time = time.Now()
	}
}

// OnlyNewEvents reports for each selector whether the reader asks only for new events, or
// continues with a cursor that was issued for the selector.
func (q *Query) OnlyNewEvents(unset wire.StartKind, salt wire.Salt) []bool {
	kind := q.Start.Kind
	if kind == wire.StartUnset {
		kind = unset
	}
	if kind == wire.StartCursor {
		if covered, ok := wire.CursorCovers(q.Start.Cursor, q.Selectors, salt); ok {
			return covered
		}
	}
	// Cursors that this cluster has not signed: the broker refuses a malformed one, and
	// with that of another cluster, the reader gets new events only.
	nothing := kind == wire.StartLatest || kind == wire.StartCursor || kind == wire.StartLast && q.Start.N == 0
	return slices.Repeat([]bool{nothing}, len(q.Selectors))
}
