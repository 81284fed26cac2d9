package aged

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
)

// BuildCommit builds the program of an earlier state of the repository.
func BuildCommit(t *testing.T, commit string) string {
	t.Helper()
	dir := t.TempDir()
	if err := exec.Command("git", "-C", "../..", "cat-file", "-e", commit).Run(); err != nil {
		t.Skipf("this checkout lacks the history back to %s: %v", commit, err)
	}
	script := `git -C ../.. archive "$1" | tar -x -C "$2" && cd "$2" && go build -o release ./cmd/pushd`
	if out, err := exec.Command("sh", "-ec", script, "sh", commit, dir).CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", commit, err, out)
	}
	return filepath.Join(dir, "release")
}

// Releases are the released commits, oldest first. Each has a directory in integration/testdata/releases.
var Releases = []string{"b280477", "8493560", "4e345d1", "94d3906", "6d734e00", "55aca037", "2086b73d", "1a932ce2", "00f0377c", "fb4b0b85", "36c83552", "b7e7f266", "69a286b7", "b3910314"}

// LastWithoutErasures is the last release that cannot erase an event.
const LastWithoutErasures = "b7e7f266"

// Latest returns the last release, the only one that runs beside this build.
func Latest() string { return Releases[len(Releases)-1] }

// lastWithGzip is the last release that has a gzip archive for each directory.
const lastWithGzip = "1a932ce2"

func ReleaseFile(release, name string) string {
	return filepath.Join("..", "testdata", "releases", release, name)
}

// UnpackRelease gives three nodes that are not running the data of a release's aged cluster.
func UnpackRelease(t *testing.T, release string, nodes []*harness.Process) (history *History) {
	t.Helper()
	unpackRecorded(t, release, "nodes.tar.zst", dataDirs(nodes))
	if err := json.Unmarshal([]byte(harness.FileText(t, ReleaseFile(release, "aged.json"))), &history); err != nil {
		t.Fatal(err)
	}
	return history
}

// UnpackBackup returns the path of the backup of a release's aged cluster.
func UnpackBackup(t *testing.T, release string) string {
	t.Helper()
	dir := t.TempDir()
	unpackRecorded(t, release, "backup.tar.zst", map[string]string{"backup": dir})
	return filepath.Join(dir, "backup")
}

// unpackRecorded fills directories from an archive of a release, or from the gzip archives that have their names.
func unpackRecorded(t *testing.T, release, archive string, dirs map[string]string) {
	t.Helper()
	if isLater(release, lastWithGzip) {
		unpack(t, ReleaseFile(release, archive), dirs)
		return
	}
	for name, dir := range dirs {
		UnpackNodes(t, ReleaseFile(release, name+".tar.gz"), dir)
	}
}

func dataDirs(nodes []*harness.Process) map[string]string {
	dirs := map[string]string{}
	for _, p := range nodes {
		dirs[p.Name] = p.Dir
	}
	return dirs
}

// StartRelease runs a new three-node cluster of a release, or of "current". token is for the tests' requests.
func StartRelease(t *testing.T, release, token string, args ...string) []*harness.Process {
	t.Helper()
	program := harness.Binary
	if release != "current" {
		program = BuildCommit(t, release)
	}
	if hasApplications(release) {
		args = append(args, "--partitions", fmt.Sprint(Partitions/2))
	}
	nodes := harness.NewNodes(t, 3, slices.Concat(args, harness.OpenFlags, WebPushFlags(t, release))...)
	for _, p := range nodes {
		p.Program, p.Token = program, token
		p.Serve()
	}
	nodes[0].WaitReplicas(3)
	return nodes
}

// RecordRelease ages a cluster of an unmodified release, and stores its backup and its data directories: one after a
// clean shutdown and two after SIGKILL.
func RecordRelease(t *testing.T, release string) {
	t.Helper()
	key, history := filepath.Join(t.TempDir(), "auth.key"), NewHistory()
	harness.MustRun(t, "keygen", key)
	admin := harness.MustRun(t, "token", "--key-file", key, "--cap", "**=*", "--cap", "$**=*")
	history.senderToken = harness.MustRun(t, "token", "--key-file", key, "--sub", "auth0|änn", "--cap", "app.**=pub")
	nodes := StartRelease(t, release, admin, "--auth-hs256-key-file", key)
	history.overflowTombstones(nodes[0])
	history.Age(t, release, nodes)
	text, err := json.Marshal(history)
	if err == nil {
		err = os.MkdirAll(ReleaseFile(release, ""), 0o755)
	}
	if err != nil {
		t.Fatal(err)
	}
	harness.WriteFile(t, ReleaseFile(release, "aged.json"), string(text)+"\n")
	dir := t.TempDir()
	save := exec.Command(nodes[0].Program, "snapshot", "save", filepath.Join(dir, "backup"), "--webhooks", "--server", nodes[0].URL(""), "--token-file", "-")
	save.Stdin = strings.NewReader(admin)
	if out, err := save.CombinedOutput(); err != nil {
		t.Fatalf("save a backup: %v\n%s", err, out)
	}
	pack(t, map[string]string{"backup": dir}, ReleaseFile(release, "backup.tar.zst"))
	nodes[0].Stop()
	nodes[1].Kill()
	nodes[2].Kill()
	pack(t, dataDirs(nodes), ReleaseFile(release, "nodes.tar.zst"))
}
