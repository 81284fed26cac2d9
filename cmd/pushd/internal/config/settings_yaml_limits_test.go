package config

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/pushd/pushd/cmd/pushd/internal/testfile"
)

func TestEveryKindOfNestingCountsTowardsTheLimits(t *testing.T) {
	var indented strings.Builder
	for i := range 40 {
		fmt.Fprintf(&indented, "%*sa:\n", i, "")
	}
	for text, want := range map[string]string{
		strings.Repeat("- ", 40): "nesting", strings.Repeat("? ", 40): "nesting", strings.Repeat("!a\n", 40): "nesting", strings.Repeat("&a ", 40): "nesting",
		"[" + strings.Repeat("a: ", 40): "nesting", indented.String(): "nesting", testfile.Numbered("a%d:\n- b\n", 1001): "1000 keys", strings.Repeat("---\n", 20_001): "document",
		testfile.Numbered("- &a%d\n  <<: *b\n  c: !!str d\n  e:\n  - [f, {g: *h}]\n", 100): "", testfile.Numbered("---\n- a: %d\n", 100): "",
	} {
		if _, err := parseYAML([]byte(text), MaxAppsFileBytes); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%.30q: got %v, want %q", text, err, want)
		}
	}
}

func TestOnlyParseYAMLCallsTheYAMLParser(t *testing.T) {
	out, _ := exec.Command("grep", "-rlE", "--include=*.go", "--exclude=*_test.go", "--exclude-dir=node_modules", `go-yaml/(parser|lexer)"|yaml\.(Unmarshal|NewDecoder|YAMLToJSON)`, "../../../..").Output()
	if want := "../../../../cmd/pushd/internal/config/settings_yaml_limits.go\n"; string(out) != want {
		t.Errorf("got %q, want only %q: the library has no limits", out, want)
	}
}
