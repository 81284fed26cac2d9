package raftstore

import (
	"time"

	"github.com/pushd/pushd/raftstore/wal"
)

// Limits. Sizes are bytes.
const (
	// MaxEntryBytes limits the data of one entry: an event of 1 MiB, and some room for its other fields.
	MaxEntryBytes = wal.MaxEntryBytes

	// MaxGroups limits the open groups of a node, since each segment of the log begins with the state of all groups.
	MaxGroups = 1024

	maxAppendEntries  = 16                                         // entries of one AppendEntries
	maxPeerFrameBytes = maxAppendEntries*(MaxEntryBytes+64) + 4096 // one frame on a peer connection
	maxPeerQueueBytes = 2 * maxPeerFrameBytes                      // bytes waiting to be written to one peer connection
	maxGroupInbox     = 256                                        // requests waiting for one group
	peerBacklogBytes  = 4 << 20                                    // above this, further requests wait
	pipelineWindow    = 8                                          // appends in flight to one follower of a group
	beatsPerTimeout   = 4                                          // beats of a node in one HeartbeatTimeout
	resumeEntries     = 4                                          // barriers at most, until a follower that is back gets entries again
	maxStuckBarriers  = 128                                        // uncommitted ones in a row, after which only CommitTimeout causes retries
	handoverRounds    = 16                                         // rounds of replication after which it has surely taken the request of a failed leadership transfer
	transferAttempts  = 3                                          // tries of one leadership transfer
	maxNodeIDBytes    = 128
	maxPeerConns      = 4096
	maxNodesKnown     = 1024 // replaced replicas that a group remembers; if they are forgotten, the next refusal names them again

	defaultSegmentBytes  = 16 << 20
	maxSegmentBytes      = 1 << 30
	maxQuarantined       = 16        // files and directories kept in the quarantine
	snapshotBytes        = 32 << 20  // log of a group after which a snapshot is taken
	logPerState          = 2         // and at least this many times the size of its last snapshot's state
	trailingPart         = 4         // part of SnapshotBytes that a log keeps from before a snapshot, for followers that lag
	chunkBytes           = 256 << 10 // of an attachment in one frame
	bulkSyncBytes        = 512 << 10 // of a snapshot's state or an attachment between two syncs
	transferRate         = 64 << 20  // bytes of attachments that a node sends in a second
	maxStateBytes        = 4 << 30   // state of one snapshot
	stateMarginPart      = 8         // a snapshot's state leaves this part of the free space,
	maxStateMargin       = 2 << 20   // or this much, since a node stops if it cannot store an applied entry
	lastFreeBytes        = 1 << 20   // with less free space, even commands that free space are refused
	writesPerCommand     = 2         // to the log, and by the state machine
	logCushionPart       = 4         // without room for another segment, commands leave this part of one unused
	maxUnmeasuredBytes   = 1 << 20   // that are accepted between two measurements of the free space
	compactionSegments   = 5         // log segments in whose space the broker can compact its largest file
	maxAttachments       = 1 << 16
	maxAttachmentName    = 255
	maxManifestBytes     = 64 << 20
	maxStreamHeaderBytes = 32 << 20
)

// Times.
const (
	defaultHeartbeatTimeout = time.Second
	defaultCommitTimeout    = 2 * time.Second

	noticeLinger  = time.Millisecond       // for which commit notices of all groups are collected
	rankStep      = 150 * time.Millisecond // between two voters that stand for election after a leader has died
	campaignFirst = 50 * time.Millisecond  // after which a replica without a leader first asks whether it would be elected,
	campaignEvery = 250 * time.Millisecond // and then asks again
	standAfter    = 20 * time.Millisecond  // between refusing a vote and standing for election
	handoverLook  = 250 * time.Millisecond // within which voters have to answer a replica that is to take over
	establishWait = 100 * time.Millisecond // for which Confirm waits until a new leader has applied its log
	commitLook    = 2 * time.Millisecond   // between looks whether a configuration is committed
	probeFor      = time.Second            // for which a leader whose connection broke is dialled again and again
	probeEvery    = 20 * time.Millisecond
	dialTimeout   = 2 * time.Second
	holdFor       = time.Minute            // for which an append waits for a node that can not be reached
	resumePause   = 20 * time.Millisecond  // between those barriers
	resumeWait    = 100 * time.Millisecond // for the commit of each of them
	maxSilence    = time.Second            // after which a heartbeat or a pre-vote without an answer has failed
	promptSync    = 25 * time.Millisecond  // of a disk that cannot hold up an election
	promptVote    = 500 * time.Millisecond // after which a candidate takes a voter's disk for slow,
	slowVote      = 30 * time.Second       // and waits so long for its vote
	redialAfter   = 50 * time.Millisecond
	helloTimeout  = 5 * time.Second
	writeTimeout  = 10 * time.Second
	appendTimeout = 10 * time.Second
	installStep   = 30 * time.Second // within which a snapshot transfer has to make some progress
	installFinish = 10 * time.Minute // within which the follower syncs and restores a snapshot
	transferKeep  = 24 * time.Hour   // for which the log after a snapshot is kept while the snapshot is sent,
	installedKeep = 30 * time.Second // and for which after that
	keepEvery     = time.Second      // between checks for groups that need a snapshot

	shrinkPatience = 30 * time.Second // for which shrinking waits for groups that cannot take a snapshot yet, as after a start
	eraseGrace     = 10 * time.Second // for which entries stay after an erasure has rotated the log,
	erasePatience  = 10 * time.Minute // and at most, while a follower needs them
	quarantineKeep = 30 * time.Minute // for which a quarantined file stays even if it may contain erased commands
)
