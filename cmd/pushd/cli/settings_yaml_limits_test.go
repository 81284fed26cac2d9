package cli

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/cmd/pushd/internal/config"
	"github.com/pushd/pushd/cmd/pushd/internal/testfile"
)

// checkUnderMemoryCap runs config check in a process that, on Linux, cannot allocate more than 512 MiB.
func checkUnderMemoryCap(t *testing.T, flag, text string) string {
	file, limit := filepath.Join(t.TempDir(), "f.yaml"), "ulimit -d 524288 && "
	testfile.Save(t, file, text)
	if build, _ := debug.ReadBuildInfo(); slices.Contains(build.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		limit = "" // the detector maps its shadow memory
	}
	if runtime.GOOS != "linux" {
		limit = "" // macOS refuses it
	}
	cmd := exec.Command("sh", "-c", limit+`exec pushctl config check "$0" "$1"`, flag, file)
	out, _ := cmd.CombinedOutput()
	return fmt.Sprintf("exit %d: %.400s", cmd.ProcessState.ExitCode(), out)
}

func TestYAMLBeyondALimitGetsAMessageUnderAMemoryCap(t *testing.T) {
	if testing.Short() {
		t.Skip("uses much data")
	}
	const apps, file = "--pusher-apps-file", "--config"
	for _, c := range [][3]string{
		{apps, testfile.Numbered("- {id: %d, key: k%[1]d, secret: s}\n", 100_000), "at most 10000 apps"},
		{apps, strings.Repeat("#", config.MaxAppsFileBytes+1), "at most 10000"},
		{apps, strings.Repeat(`"" `, 2_000_000), "punctuation"},
		{apps, strings.Repeat("{", 20_000), "nesting"},
		{apps, "- &a {id: 0, key: k, secret: s, origins: http://" + strings.Repeat("a", 500_000) + "}\n- <<: [" + strings.Repeat("*a, ", 100) + "]", "aliases"},
		{file, "join: [" + strings.Repeat("a:1,", 5_000_000) + "]", "larger than 1 MiB"},
		{file, "join: [" + strings.Repeat("a,", 500_000) + "]", "punctuation"},
		{file, "join: " + strings.Repeat("[", 20_000), "nesting"},
		{file, strings.Repeat("k", 500_000) + ": [" + strings.Repeat("a,", 20_000) + "]", "keys of more"},
	} {
		if got := checkUnderMemoryCap(t, c[0], c[1]); !strings.HasPrefix(got, "exit 2") || !strings.Contains(got, c[2]) {
			t.Errorf("%s with %.40q: got %s, want exit 2 and %q", c[0], c[1], got, c[2])
		}
	}
}

func TestTheMostAppsLoadUnderAMemoryCap(t *testing.T) {
	if testing.Short() {
		t.Skip("uses much data")
	}
	const app = `{"id": "%d", "key": "k%[1]d", "secret": "s", "enabled": true, "store": true, "client_events": true, "subscription_count": true, "max_connections": 9, "origins": ["https://a.test"]},`
	if got := checkUnderMemoryCap(t, "--pusher-apps-file", "["+testfile.Numbered(app+"\n", config.MaxPusherApps)+"]"); !strings.HasPrefix(got, "exit 0") {
		t.Errorf("got %s, want exit 0", got)
	}
}
