package config

import "log/slog"

// minStorageMemory is the sizing page's minimum in bytes. Partitions remember event ids whatever the limit.
const minStorageMemory = 512 << 20

// WarnOfLowMemory warns if the Go runtime's limit is below what the minimum would give a storage node.
func WarnOfLowMemory(log *slog.Logger, role string, goLimitBytes int64) {
	const needed = minStorageMemory / 100 * goMemoryPercent
	if role != "edge" && goLimitBytes < needed {
		log.Warn("memory is below the 512 MiB that a storage node needs; see the sizing page", "go_limit_bytes", goLimitBytes, "needed_bytes", needed)
	}
}
