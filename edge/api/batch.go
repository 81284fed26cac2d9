package api

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/input"
	"github.com/pushd/pushd/protocol/wire"
)

// PublishBatch answers POST /v1/events. The answer has one result for each event, in
// their order.
func (a *Publishing) PublishBatch(w http.ResponseWriter, r *http.Request) error {
	return a.publishBatch(w, r, "")
}

// publishBatch publishes a batch. topic is that of the URL, which only batches of
// CloudEvents may have. If it is "", each event names its topic.
func (a *Publishing) publishBatch(w http.ResponseWriter, r *http.Request, topic string) error {
	b, err := parseBatchRequest(r, topic)
	if err != nil {
		return err
	}
	return a.withPayload(w, r, maxBatchBody, func(body []byte) error {
		items, err := splitBatch(body, b.media)
		if err == nil {
			err = PrincipalOf(r).Spend(len(items)) // all or none, so that the batch can be retried
		}
		if err == nil {
			writeResults(w, a.storeBatch(r, &b, items))
		}
		return err
	})
}

// A batchRequest holds what the events of a batch share.
type batchRequest struct {
	protocol.Publish // defaults for the events
	media            string
}

func parseBatchRequest(r *http.Request, topic string) (b batchRequest, err error) {
	if b.Publish, err = parseAttributes(r, topic); err != nil {
		return b, err
	}
	switch {
	case b.IfMatch != nil:
		return b, errSingleOnly("If-Match")
	case b.Producer != nil:
		return b, errSingleOnly("Pushd-Producer")
	case b.Schedule != nil && b.Schedule.Key != "":
		return b, protocol.BadRequest.Errorf("schedule_key in the URL would make a batch's events replace each other; give each event its own; nothing was stored")
	case b.Event.ContentType != "":
		return b, errSingleOnly("the parameter content_type")
	case isCloudBinary(r.Header):
		return b, errSingleOnly("CloudEvents binary mode")
	case len(b.Event.Headers) > protocol.MaxHeaders:
		return b, protocol.BadHeader.Errorf("%d headers, at most %d are allowed per event", len(b.Event.Headers), protocol.MaxHeaders)
	}
	b.media, err = batchMedia(r.Header.Get("Content-Type"))
	return b, err
}

func errSingleOnly(what string) error {
	return protocol.BadRequest.Errorf("%s is for a single event, posted to /v1/topics/{topic}/events; nothing was stored", what)
}

func (b *batchRequest) isCloud() bool { return b.media == cloudStructured || b.media == CloudBatch }

// topicOf returns the topic of an item that may be malformed, or "" if it has none.
func (b *batchRequest) topicOf(item []byte) string {
	var v struct{ Topic, Topics, Subject string }
	if _, malformed := errors.AsType[*json.SyntaxError](json.Unmarshal(item, &v)); malformed {
		_, rest, _ := bytes.Cut(item, []byte(`"topic"`))
		name, _, _ := bytes.Cut(bytes.TrimLeft(rest, " \t:\""), []byte(`"`))
		v.Topic = string(name)
	}
	if b.isCloud() {
		return cmp.Or(b.Event.Topic, v.Topic, v.Subject)
	}
	return cmp.Or(v.Topic, v.Topics, b.Event.Topic)
}

// writeResults answers a batch: 200 if all events were stored, else 207.
func writeResults(w http.ResponseWriter, results []broker.Result) {
	status := http.StatusOK
	answer := append(make([]byte, 0, 256*len(results)+16), `{"results":[`...)
	for i := range results {
		if i > 0 {
			answer = append(answer, ',')
		}
		if err := results[i].Err; err != nil {
			status = http.StatusMultiStatus
			answer = append(answer, `{"error":`...)
			answer = wire.AppendErrorObject(answer, ErrorOf(err))
			answer = append(answer, '}')
			continue
		}
		answer = wire.AppendPublishedObject(answer, &results[i].Published)
	}
	w.Header().Set("Cache-Control", "no-store")
	WriteBody(w, status, "application/json", append(answer, "]}\n"...))
}

// storeBatch publishes the admitted events and returns a result for every item. After a
// failure it skips the later events of that topic: a retry would reorder them.
func (a *Publishing) storeBatch(r *http.Request, b *batchRequest, items []json.RawMessage) []broker.Result {
	who := PrincipalOf(r)
	results := make([]broker.Result, len(items))
	list := make([]protocol.Publish, 0, len(items))
	at := make([]int, 0, len(items)) // at[i] is the index of list[i] in results
	skipped := map[string]error{}    // by topic
	for i, item := range items {
		p, err := a.parseItem(b, item)
		if err == nil {
			inherit(&p.Event, &b.Event, i)
			err = a.admitSpent(who, &p)
		}
		if err == nil {
			err = skipped[p.Event.Topic]
		} else if topic := b.topicOf(item); skipped[topic] == nil {
			skipped[topic] = protocol.CodeOf(err).Errorf("not attempted, because event %d of this request failed for the same topic: %s", i+1, ErrorOf(err).Detail)
			a.reject(r, topic, err)
		}
		if results[i].Err = err; err == nil {
			list, at = append(list, p), append(at, i)
		}
	}
	if len(list) > 0 {
		ctx, span := a.startPublish(r)
		for i := range list {
			span.carry(&list[i].Event)
		}
		stored := a.countStored(r, a.Broker.PublishBatch(ctx, list))
		span.endBatch(stored)
		failed := map[string]bool{}
		for i, result := range stored {
			results[at[i]] = result
			if topic := list[i].Event.Topic; result.Err != nil && !failed[topic] {
				failed[topic] = true
				a.reject(r, topic, result.Err)
			}
		}
	}
	return results
}

// reject records the first failure of a topic in a batch, which causes the later ones.
func (a *Publishing) reject(r *http.Request, topic string, err error) {
	if a.Rejected != nil {
		a.Rejected.Record(r, topic, err)
	}
}

func (a *Publishing) countStored(r *http.Request, results []broker.Result) []broker.Result {
	for i := range results {
		if results[i].Err == nil {
			a.CountPublished(r)
		}
	}
	return results
}

func (a *Publishing) parseItem(b *batchRequest, item json.RawMessage) (protocol.Publish, error) {
	if b.isCloud() {
		p, err := a.cloudItem(item, b.Event.Topic, b.Ack)
		p.Schedule = b.Schedule
		return p, err
	}
	if err := checkLong(item); err != nil {
		return protocol.Publish{}, err
	}
	return wire.ParseBatchEvent(item, &b.Publish)
}

// checkLong refuses a long event, unless it is long because of its data. Decoding a
// million headers would take seconds.
func checkLong(item []byte) error {
	var v struct {
		Data       json.RawMessage
		DataBase64 json.RawMessage `json:"data_base64"`
	}
	if len(item) <= envelopeRoom || json.Unmarshal(item, &v) != nil {
		return nil // short, or invalid: then the caller reports the error
	}
	if n := len(item) - len(v.Data) - len(v.DataBase64); n > envelopeRoom {
		return protocol.PayloadTooLarge.Errorf("the event has %d bytes without its data, at most %d are allowed", n, envelopeRoom)
	}
	return nil
}

// batchMedia returns the media type of a batch, "" if there is none.
func batchMedia(contentType string) (string, error) {
	media := MediaOf(contentType)
	switch media {
	case "", "application/x-ndjson", "application/ndjson", "application/json", cloudStructured, CloudBatch:
		return media, nil
	case "application/jsonl", "application/x-jsonl", "application/jsonlines", "application/x-jsonlines":
		return "application/x-ndjson", nil
	}
	return "", protocol.BadMediaType.Errorf("a batch is application/x-ndjson or application/jsonl (one envelope per line), application/json (an array of envelopes) or %s, not %s", CloudBatch, protocol.Quote(contentType))
}

// splitBatch cuts a batch into its events. Without a media type, the first
// character tells JSON arrays from lines.
func splitBatch(body []byte, media string) ([]json.RawMessage, error) {
	body, err := input.Decode(body)
	if err != nil {
		return nil, protocol.BadJSON.Errorf("the batch cannot be read: %v; nothing was stored", err)
	}
	var items []json.RawMessage
	if media == cloudStructured {
		return []json.RawMessage{body}, nil
	}
	if media == "application/json" || media == CloudBatch || media == "" && bytes.HasPrefix(bytes.TrimSpace(body), []byte("[")) {
		var first [protocol.MaxBatchEvents + 1]json.RawMessage // json ignores further ones; the body may have millions
		if err := json.Unmarshal(body, &first); err != nil {
			return nil, protocol.BadJSON.Errorf("the body is not a JSON array of events: %s; nothing was stored", wire.DescribeJSONError(cmp.Or(wire.CheckJSON(body), err)))
		}
		items = slices.DeleteFunc(first[:], func(item json.RawMessage) bool { return item == nil })
	} else {
		for line := range bytes.Lines(body) {
			line = bytes.TrimPrefix(line, []byte("\ufeff")) // of concatenated files
			if line = bytes.TrimSpace(line); len(line) > 0 {
				items = append(items, line)
			}
			if len(items) > protocol.MaxBatchEvents {
				break
			}
		}
	}
	if len(items) > protocol.MaxBatchEvents {
		return nil, protocol.PayloadTooLarge.Errorf("the batch has more than %d events, the maximum for one request; nothing was stored", protocol.MaxBatchEvents)
	}
	return items, nil
}

// Media types of the CloudEvents HTTP protocol binding.
const (
	cloudStructured = "application/cloudevents+json"
	CloudBatch      = "application/cloudevents-batch+json"
)

// MediaOf returns a media type without its parameters.
func MediaOf(contentType string) string {
	media, _, _ := strings.Cut(strings.ToLower(contentType), ";")
	return strings.TrimSpace(media)
}
