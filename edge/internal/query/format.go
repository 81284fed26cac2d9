package query

import (
	"net/http"
	"strings"

	"github.com/pushd/pushd/edge/http1"
	"github.com/pushd/pushd/protocol"
)

// Vary lists the headers that the answer to a read depends on.
const Vary = "Accept, Accept-Encoding, Authorization, If-None-Match"

// Format is the format of an answer with events.
type Format uint8

const (
	JSON   Format = iota
	NDJSON        // one line per event
	SSE
	CloudEvents // a JSON array of CloudEvents
)

// PickFormat returns the format for an Accept header: the known media type with the
// highest weight, or without the header, JSON.
func PickFormat(accept []string) (Format, error) {
	header := strings.Join(accept, ",")
	if strings.TrimSpace(header) == "" {
		return JSON, nil
	}
	best, liked := JSON, 0.0
	for item := range strings.SplitSeq(header, ",") {
		media, q := http1.AcceptItem(item)
		if f, known := formatOf(media); known && q > liked {
			best, liked = f, q
		}
	}
	if liked == 0 {
		return 0, protocol.NotAcceptable.Errorf("none of %s is supported; accept application/json, application/x-ndjson, application/cloudevents-batch+json or text/event-stream", protocol.Quote(header))
	}
	return best, nil
}

func formatOf(media string) (Format, bool) {
	switch media {
	case "application/json", "*/*", "application/*":
		return JSON, true
	case "application/x-ndjson", "application/ndjson", "application/jsonl":
		return NDJSON, true
	case "application/cloudevents-batch+json":
		return CloudEvents, true
	case "text/event-stream":
		return SSE, true
	}
	return 0, false
}

// WantsUpgrade reports whether the request opens a WebSocket.
func WantsUpgrade(r *http.Request) bool {
	return strings.EqualFold(r.Header.Get("Upgrade"), "websocket")
}
