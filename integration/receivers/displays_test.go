//go:build ci

package receivers

import (
	"encoding/json"
	"path"
	"slices"
	"testing"

	"github.com/pushd/pushd/integration/internal/cell"
)

const shortSilenceMs = 1000

// display is a receiver in the table of answers: a way to show a stream to a user.
type display struct {
	name      string
	format    *format
	open      func(v *viewer)   // shows the viewer's scenario until that ends, and reports to the viewer
	library   bool              // it is no recipe, so its limit on silence can be short
	plainOnly bool              // it belongs to a recipe whose writer never restarts
	openOnly  bool              // it leaves an answer that has ended to the application's database
	plants    map[string]string // it has a bug; by condition, a part of the error that the bug must cause
}

func (d *display) appliesTo(c answerCondition) bool {
	if d.plants != nil {
		return d.plants[c.name] != ""
	}
	return (d.library || !c.stalls) && !(d.plainOnly && c.restart)
}

var (
	plainText    = &format{prefix: "streams", chunk: func(word string) string { return word }}
	jsonLines    = &format{prefix: "streams", chunk: jsonLine}
	exampleLines = &format{prefix: "responses.ann", chunk: jsonLine}

	// The UI message stream of Vercel's AI SDK.
	uiMessages = &format{
		prefix: "streams",
		head:   sseData(`{"type":"start"}`) + sseData(`{"type":"text-start","id":"1"}`),
		chunk: func(word string) string {
			return sseData(`{"type":"text-delta","id":"1","delta":` + quoted(word) + `}`)
		},
		tail: sseData(`{"type":"text-end","id":"1"}`) + sseData(`{"type":"finish","messageMetadata":{"finishReason":"stop"}}`) + sseData("[DONE]"),
	}
)

func jsonLine(word string) string { return `{"text":` + quoted(word) + "}\n" }
func sseData(data string) string  { return "data: " + data + "\n\n" }

// quoted returns a string as JSON, which JavaScript reads too.
func quoted(value string) string {
	text, _ := json.Marshal(value) // it is a string
	return string(text)
}

// startDisplays returns the libraries' receivers and the guide's recipes.
func startDisplays(t *testing.T, g *gate, peers []*peer) []*display {
	named := func(name string) *peer {
		return peers[slices.IndexFunc(peers, func(p *peer) bool { return p.name == name })]
	}
	displays := []*display{
		libraryDisplay(named("node"), "resumable", "resumable answer", ""),
		libraryDisplay(named("asyncio"), "read_stream", "answer", ""),
	}
	for _, transport := range everyTransport {
		displays = append(displays, libraryDisplay(named("node"), "LiveStream", "LiveStream answer", transport))
	}
	for _, transport := range everyTransport {
		displays = append(displays, libraryDisplay(named("chromium"), "useStream", "useStream answer", transport))
	}
	return append(displays, startRecipes(t, g, named("chromium"))...)
}

// libraryDisplay is a receiver in one of the programs.
func libraryDisplay(p *peer, name, receiver, transport string) *display {
	return &display{name: path.Join(p.name, name, transport), format: plainText, library: true, open: func(v *viewer) {
		order := cell.Cell{Receiver: receiver, Transport: transport}
		if v.scenario.stalls {
			order.SilenceMs = shortSilenceMs
		}
		p.show(v, order)
	}}
}

// show runs the cell of a viewer until its scenario ends.
func (p *peer) show(v *viewer, order cell.Cell) {
	urls := v.scenario.gate.urls
	first := v.scenario.random.IntN(len(urls))
	order.URLs, order.TokenURL, order.Topic = slices.Concat(urls[first:], urls[:first]), p.site.tokenURL(v.id), v.topic()
	p.send(cell.Order{ID: v.id, Start: &order})
	p.send(cell.Order{ID: v.id, Go: true})
	v.scenario.t.Cleanup(func() { p.send(cell.Order{ID: v.id, Stop: true}) })
}
