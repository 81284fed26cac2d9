package node

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/pushd/pushd/cmd/pushd/internal/control"
	"github.com/pushd/pushd/cmd/pushd/internal/datadir"
)

func TestAWriteThatFailsForADeletionCountsAsLostData(t *testing.T) {
	for _, deleted := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "data")
			err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(filepath.Join(dir, "node.json"), nil, 0o600))
			watch := (&Node{dir: &datadir.Dir{Path: dir}}).watchData()
			if deleted {
				err = errors.Join(err, os.RemoveAll(dir))
			}
			if err != nil {
				t.Fatal(err)
			}
			err = watch.explain(control.DiskFailure(syscall.EIO))
			if _, lost := errors.AsType[*LostDataError](err); lost != deleted || !errors.Is(err, syscall.EIO) {
				t.Errorf("deleted: %t: got %v", deleted, err)
			}
		})
	}
}
