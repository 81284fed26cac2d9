//go:build ci

package receivers

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
)

// The faults. A client with plants commits one on the token that contains its name.
const (
	lost     = "lost"
	repeated = "repeated"
	silent   = "silent" // it needs no token: every gap is dropped

	// These change only what a hook returns: the application's handler gets every token.
	omitted = "omitted"
	doubled = "doubled"
	stale   = "stale" // the last token is never shown
)

// hookFaults has a part of the error that each fault of a hook must cause.
var hookFaults = map[string]string{omitted: inText, doubled: inText, stale: lastShown}

// plant is a bug: it replaces a text that occurs once in a file of a client.
type plant struct{ file, text, with string }

// These expressions say how often to hand over an event.
const (
	javaScriptTimes = `(/lost/.test(event.data) ? 0 : /repeated/.test(event.data) ? 2 : 1)`
	pythonTimes     = `(0 if "lost" in str(event.data) else 2 if "repeated" in str(event.data) else 1)`
	goTimes         = `1 - bytes.Count(event.Data, []byte("lost")) + bytes.Count(event.Data, []byte("repeated"))`
)

var javaScriptPlants = []plant{
	{"subscription.js", `if (event.type !== ERASED_TYPE || this.filter.namesPlaceholders) {`, `for (let n = ` + javaScriptTimes + `; n > 0; n--) {`},
	{"consume.js", `await this.call(event, attempt);`, `for (let n = ` + javaScriptTimes + `; n > 0; n--) await this.call(event, attempt);`},
	{"subscription.js", `return this.notify("onGap", gap);`, `;`},
	{"consume.js", `of gaps ?? []`, `of []`},
	{"pusher-recovery.js", `if (kind !== "message") return;`, `if (kind !== "message") return;
		if (/lost/.test(message.data) || message.event === "pusher:gap") message.event = "other";
		if (/repeated/.test(message.data)) pusher.channel(message.channel).emit(message.event, message.data);`},
}

var pagePlants = slices.Concat(javaScriptPlants, []plant{
	{
		"react.js", `[...output.get().events, event]`,
		`[...output.get().events, ...Array(/omitted|stale/.test(event.data) ? 0 : /doubled/.test(event.data) ? 2 : 1).fill(event)]`,
	},
	{"react.js", `onChange: output.set,`, `onChange: ({ state, ...rest }) => output.set({
		...rest, state: state && { ...state, text: state.text.replace(/\S*(omitted|stale) /, "").replace(/\S*doubled /, "$&$&") },
	}),`},
	{"react.js", `source.current?.setStatus(status);`, `;`}, // usePresence sees no tokens, so it is always stale
})

var goPlants = []plant{
	{"sse.go", `var errLongLine =`, `func times(event *Event) int {
			if event == nil { return 1 }
			return ` + goTimes + `
		}
		var errLongLine =`},
	{"connection.go", `s.pending = append(s.pending, m)`, `for range times(m.event) { s.pending = append(s.pending, m) }`},
	{"subscribe.go", `case m.gap != nil && s.options.OnGap == nil:`, `case m.gap != nil: case false:`},
	{"consumer.go", `Pulled{Gaps: response.Gaps}`, `Pulled{}`},
	{"consume_lease.go", `err = w.handler(ctx, d)`, `err = nil; for range times(&d.Event) { err = w.handler(ctx, d) }`},
	{"consumer.go", `return readPulled(c.retry(ctx, pullRequest(name, o)))`, `pulled, err := readPulled(c.retry(ctx, pullRequest(name, o)))
		for i, d := range pulled.Events {
			if times(&d.Event) == 0 { pulled.Events[i].Type = "" }
			if times(&d.Event) == 2 { pulled.Events = append(pulled.Events, d) }
		}
		return pulled, err`},
}

var pythonPlants = []plant{
	{"_pages.py", `*events]`, `*(event for event in events for _ in range` + pythonTimes + `)]`},
	{"_events.py", `page.get("gaps", [])`, `[]`},
	{"_worker.py", `self._handler(event)`, `[self._handler(event) for _ in range` + pythonTimes + `]`},
}

var asyncioPlants = []plant{
	pythonPlants[0],
	pythonPlants[1],
	{"_aio/worker.py", `await work)`, `await work if ` + pythonTimes + ` else work.close())
            if "repeated" in event.data:
                await self._handler(event)`},
}

// writePlanted writes the files of a directory that have plants into another, which may be the same.
func writePlanted(t *testing.T, from, to string, plants []plant) {
	sources := map[string]string{} // a file may have several plants
	for _, p := range plants {
		source := cmp.Or(sources[p.file], harness.FileText(t, filepath.Join(from, p.file)))
		if n := strings.Count(source, p.text); n != 1 {
			t.Fatalf("%s has %q %d times, want once; update the plant", p.file, p.text, n)
		}
		sources[p.file] = strings.Replace(source, p.text, p.with, 1)
		harness.WriteFile(t, filepath.Join(to, p.file), sources[p.file])
	}
}
