package segment

import (
	"os"

	"golang.org/x/sys/unix"
)

const writebackBytes = 512 << 10

// startWriteback has the kernel write the chunks that an append between two offsets has completed, without waiting for
// them. Otherwise a snapshot syncs tens of megabytes at once, and the write-ahead log's syncs queue behind them.
func startWriteback(f *os.File, from, to int64) {
	from, to = from-from%writebackBytes, to-to%writebackBytes
	if from < to {
		_ = unix.SyncFileRange(int(f.Fd()), from, to-from, unix.SYNC_FILE_RANGE_WRITE) // Sync reports write errors
	}
}
