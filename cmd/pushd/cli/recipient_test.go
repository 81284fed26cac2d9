package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pushd/pushd/protocol/wire"
)

func TestOnlyATerminalGetsTheColumnOfRedeliveries(t *testing.T) {
	page := wire.Page{Events: []wire.Envelope{{Offset: 3, Headers: map[string]string{
		"pushd-dead-topic": "a", "pushd-dead-offset": "7", "pushd-dead-redelivery": "done", "pushd-dead-reason": "R", "pushd-dead-error": "E",
	}}}}
	for onTerminal, want := range map[bool]string{
		false: "TIME TOPIC OFFSET REASON ERROR 0001-01-01T00:00:00Z a 7 R E",
		true:  "LETTER TIME TOPIC OFFSET REDELIVERY REASON ERROR 3 0001-01-01T00:00:00Z a 7 done R E",
	} {
		file, err := os.Create(filepath.Join(t.TempDir(), "out"))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = file.Close() })
		p := &printer{out: file, format: "table"}
		if onTerminal {
			p.out = &terminal{file: file}
		}
		if err := printDeadLetters(p, page); err != nil {
			t.Fatal(err)
		}
		if got, _ := os.ReadFile(file.Name()); strings.Join(strings.Fields(string(got)), " ") != want {
			t.Errorf("on a terminal: %v: got %q, want %q", onTerminal, got, want)
		}
	}
}
