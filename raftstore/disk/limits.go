package disk

import "time"

const (
	defaultMinFree = 2 << 30                // with less free bytes, no events are taken; a tenth of the disk if that is less
	noRoomPart     = 4                      // with less than this part of it, followers take no commands
	unknownSpare   = 1 << 60                // of a file system that can not tell
	lookEvery      = 100 * time.Millisecond // for which a measurement of the free space is used
)
