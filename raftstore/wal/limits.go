package wal

import "time"

const (
	maxFrameBytes    = 4 << 20 // a frame with more bytes takes no further record; a single record may be larger
	maxRecordBytes   = MaxEntryBytes + 4096
	maxGroupEntries  = 1 << 26         // entries of one group; a larger number is taken for damage
	maxQueuedBytes   = 64 << 20        // bytes that wait for the disk; with more, appending waits
	maxWALSegments   = 16              // with more, the groups in the oldest segment are snapshotted or copied
	lostFrames       = 1 << 32         // frame numbers skipped for frames that were lost at the end of the log
	spareSegments    = 16              // emptied segments kept for reuse, since evenly loaded groups free up to a whole log at once,
	fewSpares        = 2               // and unless space is ample
	copyForwardBytes = 1 << 20         // entries of a group in the oldest segment up to this size are copied; for more, a snapshot is taken
	trailingPerCopy  = 8               // nor is more copied than this part of [Options.TrailingBytes]
	copiedPart       = 2               // in a crowded or shrinking log, the groups share this part of a segment for their copies,
	sparsePart       = 4               // unless the entries that no snapshot covers fill at most this part of the log
	lastRoomPart     = 8               // even copies that empty a segment leave this part of the log's room
	cushionPart      = 8               // a segment that is prepared ahead leaves this part of its size beside accepted commands
	fullDiskTries    = 20              // to make a segment that the writer waits for
	tailBytes        = 4 << 20         // newest entries of a group that are kept in memory
	nodeTailBytes    = 16 << 20        // the same for all groups: see tailBudget
	tailSweepBytes   = 1 << 20         // appended between trims of all tails
	fillSyncBytes    = 512 << 10       // zeros of a new segment per sync; the sync of a frame queues behind them
	markerIdle       = time.Second     // after this idle time, an empty frame proves that the last one was synced
	stallAfter       = 2 * time.Second // a sync that takes longer counts as a hung disk

	spareLook = time.Second           // between checks that space is still ample
	roomLook  = 50 * time.Millisecond // between checks for the room to make a segment

	slowSync = 500 * time.Millisecond // a frame that takes longer counts toward [Stall.For],
	maxStall = 12 * time.Second       // which grows no further, so that a disk is trusted soon after it recovers
)
