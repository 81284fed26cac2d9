package harness

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

var MetricName = regexp.MustCompile("`(pushd_[a-z_]+)")

// documented is a command as the guide lists it. A test of package cli holds that page against the program.
type documented struct {
	Name  string              // without pushctl
	Flags map[string][]string // by its meaning, the names of a flag
}

var (
	commandHead = regexp.MustCompile(`^#+ pushctl (.*)$`)
	flagRow     = regexp.MustCompile("^\\| (`-.*`) \\| (.*) \\|$")
	flagName    = regexp.MustCompile("`(-[^`]+)`")
)

func DocumentedCommands(t *testing.T) (all []documented) {
	t.Helper()
	text, err := os.ReadFile("../../cmd/pushd/docs/commands.md")
	if err != nil {
		t.Fatal(err)
	}
	all = []documented{{Flags: map[string][]string{}}} // what every command has that asks a server
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		if head := commandHead.FindStringSubmatch(line); head != nil {
			all = append(all, documented{head[1], map[string][]string{}})
		} else if row := flagRow.FindStringSubmatch(line); row != nil {
			var names []string
			for _, m := range flagName.FindAllStringSubmatch(row[1], -1) {
				names = append(names, m[1])
			}
			all[len(all)-1].Flags[row[2]] = names
		}
	}
	return all
}

const OutboxGuide = "../../cmd/pushd/docs/outbox.md"

// PythonDir is the Python client's package.
const PythonDir = "../../protocol/python"
