package rules

import (
	"go/version"
	"os"
	"regexp"
	"testing"
)

// Without a toolchain line, an older Go downloads the release in the go line, which lacks every security fix since.
func TestTheModulesSelectOnePatchReleaseOfGo(t *testing.T) {
	toolchain, oldest := directive(t, "../../go.mod", "toolchain"), "go"+directive(t, "../../go.mod", "go")
	if version.Compare(toolchain, oldest) <= 0 {
		t.Errorf("go.mod: got the toolchain %q, want a release after %s", toolchain, oldest)
	}
	if got := directive(t, "../peers/go.mod", "toolchain"); got != toolchain {
		t.Errorf("integration/peers/go.mod: got the toolchain %q, want %q as in go.mod", got, toolchain)
	}
}

// directive returns the argument of a line in a go.mod file, or "" if there is no such line.
func directive(t *testing.T, path, name string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	match := regexp.MustCompile(`(?m)^` + name + ` (\S+)`).FindSubmatch(text)
	if match == nil {
		return ""
	}
	return string(match[1])
}
