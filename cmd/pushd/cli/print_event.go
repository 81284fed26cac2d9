package cli

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/wire"
)

// printEvent prints the payload or the envelope. A pipe or file gets a binary payload exactly.
func printEvent(c *cli.Context, p *printer, event *client.Event) error {
	if p.format != "table" {
		return p.json(json.RawMessage(envelope(event)))
	}
	if event.End && len(event.Data) == 0 {
		return nil
	}
	data := event.Data
	if _, onTerminal := asTerminal(c.App.Writer); onTerminal || len(data) == 0 || isText(event) {
		data = asLine(data)
	}
	_, err := p.out.Write(data)
	return err
}

// isText also accepts text in another charset than UTF-8. The type alone does not tell, since publish declares any
// file as text/plain.
func isText(event *client.Event) bool {
	if !isBinary(event.ContentType, event.Data) {
		return true
	}
	isControl := func(r rune) bool { return r < ' ' && !strings.ContainsRune("\t\r\n\x1b", r) }
	return strings.HasPrefix(event.ContentType, "text/") && !bytes.ContainsFunc(event.Data, isControl)
}

// isBinary reports whether an envelope has a payload as data_base64.
func isBinary(contentType string, data []byte) bool {
	return wire.KindOf(&protocol.Event{ContentType: contentType, Data: data}) == wire.KindBinary
}

// asLine appends a line feed to text that lacks one.
func asLine(text []byte) []byte {
	if bytes.HasSuffix(text, []byte{'\n'}) {
		return text
	}
	return append(text, '\n')
}

// envelope returns the event as the server's API shows it.
func envelope(event *client.Event) []byte {
	e := protocol.Event{
		Topic: event.Topic, Offset: event.Offset, Epoch: event.Epoch, ID: event.ID, Time: event.Time.UnixNano(),
		Type: event.Type, ContentType: event.ContentType, Data: event.Data, Sender: event.Sender, End: event.End,
	}
	for _, name := range slices.Sorted(maps.Keys(event.Headers)) {
		e.Headers = append(e.Headers, protocol.Header{Name: name, Value: event.Headers[name]})
	}
	return wire.AppendEnvelopeEnd(wire.AppendEnvelope(nil, &e), event.Cursor)
}
