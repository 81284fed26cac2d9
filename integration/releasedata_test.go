package integration

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// releases are the released commits, oldest first. Each has a directory in testdata/releases.
var releases = []string{"b280477", "8493560", "4e345d1", "94d3906", "6d734e00", "55aca037", "2086b73d"}

var writeRelease = flag.String("write-release", "", "build this commit and record its data set in testdata/releases")

func releaseFile(release, name string) string {
	return filepath.Join("testdata", "releases", release, name)
}

func TestTheDataOfEveryReleaseOpensWhole(t *testing.T) {
	smoke(t)
	t.Parallel()
	for _, release := range releases {
		t.Run(release, func(t *testing.T) {
			if testing.Short() && release != releases[len(releases)-1] {
				t.Skip("-short opens only the data of the latest release")
			}
			if *writeRelease == release {
				recordRelease(t, release)
			}
			flags := slices.Concat(openFlags, webPushFlags(t, release))
			nodes := newNodes(t, 3, flags...)
			history := unpackRelease(t, release, nodes)
			serveAll(nodes)
			history.wantWhole(nodes, newReceiver(t, nil))
			history.wantDevices(nodes...)

			// A node with an empty disk is filled from the release's snapshots.
			nodes[2].kill()
			if err := os.RemoveAll(nodes[2].dir); err != nil {
				t.Fatal(err)
			}
			nodes[2].serve()
			nodes[2].waitWhole(3)
			history.wantKept(nodes[2])

			fresh, dir := startNode(t, "fresh", flags...), t.TempDir()
			unpackNodes(t, releaseFile(release, "backup.tar.gz"), dir)
			mustRun(t, "snapshot", "restore", filepath.Join(dir, "backup"), "--server", fresh.url(""))
			history.wantKept(fresh)
			history.wantApplications(fresh, "epoch") // a restore starts new epochs
			history.wantRestoredJobs(fresh)
			history.wantHolds(fresh)
			history.wantDevices(fresh)
			history.wantPending(fresh)
		})
	}
}

// unpackRelease gives three nodes that are not running the data of a release's aged cluster.
func unpackRelease(t *testing.T, release string, nodes []*process) (history *aged) {
	t.Helper()
	for _, p := range nodes {
		unpackNodes(t, releaseFile(release, p.name+".tar.gz"), p.dir)
	}
	if err := json.Unmarshal([]byte(fileText(t, releaseFile(release, "aged.json"))), &history); err != nil {
		t.Fatal(err)
	}
	return history
}

// startRelease runs a new three-node cluster of a release, or of "current". token is for the tests' requests.
func startRelease(t *testing.T, release, token string, args ...string) []*process {
	t.Helper()
	program := binary
	if release != "current" {
		program = buildCommit(t, release)
	}
	if hasApplications(release) {
		args = append(args, "--partitions", fmt.Sprint(agedPartitions/2))
	}
	nodes := newNodes(t, 3, slices.Concat(args, openFlags, webPushFlags(t, release))...)
	for _, p := range nodes {
		p.program, p.token = program, token
		p.serve()
	}
	nodes[0].waitReplicas(3)
	return nodes
}

// recordRelease ages a cluster of an unmodified release, and stores its backup and its data directories: one after a
// clean shutdown and two after SIGKILL.
func recordRelease(t *testing.T, release string) {
	t.Helper()
	key, history := filepath.Join(t.TempDir(), "auth.key"), newAged()
	mustRun(t, "keygen", key)
	admin := mustRun(t, "token", "--key-file", key, "--cap", "**=*", "--cap", "$**=*")
	history.senderToken = mustRun(t, "token", "--key-file", key, "--sub", "auth0|änn", "--cap", "app.**=pub")
	nodes := startRelease(t, release, admin, "--auth-hs256-key-file", key)
	history.overflowTombstones(nodes[0])
	history.age(t, release, nodes)
	text, err := json.Marshal(history)
	if err == nil {
		err = os.MkdirAll(releaseFile(release, ""), 0o755)
	}
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, releaseFile(release, "aged.json"), string(text)+"\n")
	dir := t.TempDir()
	save := exec.Command(nodes[0].program, "snapshot", "save", filepath.Join(dir, "backup"), "--webhooks", "--server", nodes[0].url(""), "--token-file", "-")
	save.Stdin = strings.NewReader(admin)
	if out, err := save.CombinedOutput(); err != nil {
		t.Fatalf("save a backup: %v\n%s", err, out)
	}
	packNodes(t, dir, releaseFile(release, "backup.tar.gz"))
	nodes[0].stop()
	nodes[1].kill()
	nodes[2].kill()
	for _, p := range nodes {
		packNodes(t, p.dir, releaseFile(release, p.name+".tar.gz"))
	}
}
