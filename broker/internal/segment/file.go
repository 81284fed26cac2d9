package segment

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/pushd/pushd/protocol/durable"
)

// syncBytes of a large file are written between two syncs. The Raft log's syncs queue behind them on the same disk.
const syncBytes = 512 << 10

// Remove deletes a segment's file and its index file.
func Remove(path string) {
	_ = os.Remove(path)
	_ = os.Remove(IndexPath(path))
}

// WriteSynced writes a whole file and makes it durable under its name.
func WriteSynced(path string, b []byte) error {
	if err := replaceFile(path, b, true); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(path))
}

// writeFile writes a whole file, or leaves the old one. It does not sync the last piece.
func writeFile(path string, b []byte) error { return replaceFile(path, b, false) }

// replaceFile gives the file its name last, so that no start finds content there whose sync has failed.
func replaceFile(path string, b []byte, synced bool) error {
	err := writePieces(path+".tmp", b)
	if err == nil && synced {
		err = syncFile(path + ".tmp")
	}
	if err == nil {
		err = os.Rename(path+".tmp", path)
	}
	if err != nil {
		_ = os.Remove(path + ".tmp")
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}

func writePieces(path string, b []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	for len(b) > 0 && err == nil {
		var n int
		n, err = f.Write(b[:min(len(b), syncBytes)])
		if b = b[n:]; err == nil && len(b) > 0 {
			err = durable.Sync(f)
		}
	}
	return errors.Join(err, f.Close())
}

func syncFile(path string) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err == nil {
		err = errors.Join(durable.Sync(f), f.Close())
	}
	if err != nil {
		return fmt.Errorf("sync %s: %w", path, err)
	}
	return nil
}

// SyncDir makes the names of files durable. A segment whose name is lost would look like one that retention removed.
func SyncDir(dir string) error { return durable.SyncDir(dir) }
