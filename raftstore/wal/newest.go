package wal

import (
	"fmt"
	"hash/crc32"
	"path/filepath"

	"github.com/pushd/pushd/raftstore/disk"
)

// newestFile is beside the directory of the log and contains the number of the newest segment. So if that segment is
// missing, the log is not taken for complete. Its content is "pushd-wal NUMBER CRC".
const newestFile = "wal.newest"

func newestText(number uint64) string {
	text := fmt.Sprintf("pushd-wal %016x", number)
	return fmt.Sprintf("%s %08x\n", text, crc32.Checksum([]byte(text), castagnoli))
}

// noteNewest writes the number of the newest segment. It is called when that segment is durable, and before older ones
// are removed.
func (w *Log) noteNewest(number uint64) error {
	w.noting.Lock()
	defer w.noting.Unlock()
	if number <= w.newest {
		return nil
	}
	path := filepath.Join(filepath.Dir(w.dir), newestFile)
	if err := disk.ReplaceFile(w.fs, path, []byte(newestText(number))); err != nil {
		return err
	}
	w.newest = number
	return nil
}

// missingNewest returns [ErrDamaged] if the newest segment is missing. If newestFile is missing or damaged, no segment
// counts as missing.
func (w *Log) missingNewest() error {
	b, err := disk.ReadFile(w.fs, filepath.Join(filepath.Dir(w.dir), newestFile), 1<<10)
	if err != nil && !disk.IsNotExist(err) {
		return err
	}
	var number uint64
	if _, scanned := fmt.Sscanf(string(b), "pushd-wal %x", &number); err != nil || scanned != nil || string(b) != newestText(number) {
		return nil
	}
	if n := len(w.segments); n > 0 && w.segments[n-1].number >= number {
		return nil
	}
	return fmt.Errorf("%w: %s is missing", ErrDamaged, w.segmentPath(number))
}
