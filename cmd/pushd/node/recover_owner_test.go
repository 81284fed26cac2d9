package node

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/pushd/pushd/cmd/pushd/recovery"
)

func TestARecoveryAsRootKeepsTheOwnerOfTheData(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	const user = 65534
	dir := t.TempDir()
	runOnce(t, dir, "1")
	err := filepath.Walk(dir, func(path string, _ fs.FileInfo, _ error) error { return os.Chown(path, user, user) })
	if err != nil {
		t.Fatal(err)
	}
	if _, err := recovery.Recover(recovery.Options{DataDir: dir, Yes: true}); err != nil {
		t.Fatal(err)
	}
	err = filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil && info.Sys().(*syscall.Stat_t).Uid != user {
			t.Errorf("%s belongs to another user", path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
