package releases

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/aged"
	"github.com/pushd/pushd/integration/internal/harness"
)

// addFilesOfAMac adds the file ._NAME that the tar of macOS packs beside each file and directory, and Finder's .DS_Store.
func addFilesOfAMac(t *testing.T, root string) {
	var added []string
	err := fs.WalkDir(os.DirFS(root), ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && path != "." {
			dir := filepath.Join(root, filepath.Dir(path))
			added = append(added, filepath.Join(dir, "._"+entry.Name()), filepath.Join(dir, ".DS_Store"))
		}
		return err
	})
	if err != nil || !slices.ContainsFunc(added, func(path string) bool { return strings.HasSuffix(path, ".snapshot") }) {
		t.Fatalf("got %q, %v; want a snapshot among the files", added, err)
	}
	for _, path := range added {
		harness.WriteFile(t, path, "\x00\x05\x16\x07")
	}
}

// All nodes have the files, so none could be rebuilt from another.
func TestDataDirectoriesThatWerePackedOnAMacOpenWhole(t *testing.T) {
	t.Parallel()
	release := aged.Releases[len(aged.Releases)-1]
	nodes := harness.NewNodes(t, 3, slices.Concat(harness.OpenFlags, aged.WebPushFlags(t, release))...)
	history := aged.UnpackRelease(t, release, nodes)
	for _, p := range nodes {
		addFilesOfAMac(t, p.Dir)
	}
	harness.ServeAll(nodes)
	history.WantKept(nodes...)
	for _, p := range nodes {
		if log := p.Stderr.String(); strings.Contains(log, "._") {
			t.Errorf("%s has logged one of the files:\n%s", p.Name, log)
		}
	}
}
