package segment

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/cespare/xxhash/v2"

	"github.com/pushd/pushd/protocol/durable"
)

// segmentCopy is a compacted segment while it is written. It holds about [syncBytes] in memory.
type segmentCopy struct {
	file      *os.File
	hash      *xxhash.Digest
	size      int64
	unwritten []byte
}

func createCopy(path string) (*segmentCopy, error) {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, err
	}
	return &segmentCopy{file: file, hash: xxhash.New()}, nil
}

func (c *segmentCopy) append(b []byte) error {
	_, _ = c.hash.Write(b) // never fails
	c.size += int64(len(b))
	c.unwritten = append(c.unwritten, b...)
	if len(c.unwritten) < syncBytes {
		return nil
	}
	return c.flush()
}

func (c *segmentCopy) flush() error {
	_, err := c.file.Write(c.unwritten)
	if err == nil {
		err = durable.Sync(c.file)
	}
	c.unwritten = c.unwritten[:0]
	return err
}

// commit makes the copy durable, and only then gives it its name.
func (c *segmentCopy) commit(path string) error {
	err := errors.Join(c.flush(), c.file.Close())
	if err == nil {
		err = os.Rename(c.file.Name(), path)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return SyncDir(filepath.Dir(path))
}

// discard removes the copy, unless it was committed.
func (c *segmentCopy) discard() {
	_ = c.file.Close()
	_ = os.Remove(c.file.Name())
}
