package attemptlog

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/pushd/pushd/protocol/durable"
)

// file is open for appending.
type file struct {
	f    *os.File
	size int64
}

// create replaces a file by one that has only the header.
func create(path string) (*file, error) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	created := &file{f: f}
	if err := created.write(appendHeader(nil, version)); err != nil {
		created.close()
		return nil, errors.Join(err, os.Remove(path))
	}
	return created, nil
}

// append writes records, and syncs once. If the sync fails, it cuts them off, or the next start would read them from the
// page cache and append after them.
func (f *file) append(records []record) error {
	var buffer []byte
	before := f.size
	for i := range records {
		if buffer = appendRecord(buffer, &records[i]); len(buffer) >= writeBuffer || i == len(records)-1 {
			if err := f.write(buffer); err != nil {
				return err
			}
			buffer = buffer[:0]
		}
	}
	err := durable.Sync(f.f)
	if err != nil {
		return errors.Join(err, f.f.Truncate(before))
	}
	return nil
}

func (f *file) write(b []byte) error {
	n, err := f.f.Write(b)
	f.size += int64(n)
	return err
}

// close ignores errors, because whatever counts as saved has been synced.
func (f *file) close() { _ = f.f.Close() }

// rename replaces a file durably.
func rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(to))
}
