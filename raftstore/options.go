package raftstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"time"

	"github.com/pushd/pushd/raftstore/disk"
	"github.com/pushd/pushd/raftstore/wal"
)

// Options configure a [Store].
type Options struct {
	Dir    string // wal/ and raft/ are made below it
	NodeID string // UUID of this node. It is also the server id and address in Raft, so that the IP address may change

	// Listener accepts connections of peers, which must be authenticated already. The store closes it.
	Listener net.Listener
	// Dial connects to a node. If the connection is refused, the error must wrap syscall.ECONNREFUSED: that tells a
	// dead process from a slow one.
	Dial func(ctx context.Context, nodeID string) (net.Conn, error)

	Log              *slog.Logger  // nil discards
	HeartbeatTimeout time.Duration // a follower stands for election if it has heard nothing from its leader for so long; also the ElectionTimeout of hashicorp/raft; 0 means 1 s
	CommitTimeout    time.Duration // longest time without an append from the leader; 0 means 2 s
	SegmentBytes     int64         // size of a log segment; 0 means 16 MiB
	SnapshotBytes    int64         // a group is snapshotted after so many bytes of log, or later if its state is large; 0 means 32 MiB
	TransferRate     int64         // bytes per second of all snapshots that this node sends; 0 means 64 MiB
	MinFree          int64         // with less free bytes, no events are taken; 0 means a tenth of the disk, at most 2 GiB

	// Frugal limits the bytes of the entries that are queued for followers and for state machines, on a node with little
	// memory. Followers may then catch up more slowly on large entries.
	Frugal bool

	// InboxBytes limits the entries that wait for this node's followers or for its disk. Beyond it, the leaders' large
	// appends are delayed. 0 means no limit.
	InboxBytes int64

	// Rebuild decides about replicas whose stored data is damaged. If it returns nil, they are rebuilt: they start
	// empty under new ids, and their leaders send them the data. The damaged files are kept in Dir/quarantine. If it
	// returns an error, Open or OpenGroup returns that error. This is right for a node that has the only replica. nil
	// refuses always.
	Rebuild func(damage error) error

	// Replaceable reports whether the damaged replica of a group may be destroyed, because another copy is known to exist.
	// Until then, its files stay as they are, and Open, OpenGroup or Reset returns a [KeptError]. It is asked after
	// Rebuild, and must not block. nil: always.
	Replaceable func(group uint16) bool

	// Synced is called after each sync of the log with the time that writing and syncing took. It must not block. nil:
	// it is not measured.
	Synced func(took time.Duration)

	// Fatal is called once, when a write or sync of the log has failed: the node must stop. nil panics.
	Fatal func(error)
	FS    disk.FS // nil means the operating system's

	surveyOnly bool // the store is only looked at: damage is left as it is
}

func (o Options) withDefaults() Options {
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	o.FS = cmp.Or[disk.FS](o.FS, disk.OS{})
	o.HeartbeatTimeout = cmp.Or(o.HeartbeatTimeout, defaultHeartbeatTimeout)
	o.CommitTimeout = cmp.Or(o.CommitTimeout, defaultCommitTimeout)
	o.SegmentBytes = cmp.Or(o.SegmentBytes, defaultSegmentBytes)
	o.SnapshotBytes = cmp.Or(o.SnapshotBytes, snapshotBytes)
	o.TransferRate = cmp.Or(o.TransferRate, transferRate)
	if o.Replaceable == nil {
		o.Replaceable = func(uint16) bool { return true }
	}
	if o.Fatal == nil {
		o.Fatal = func(err error) { panic(err) }
	}
	return o
}

func (o Options) check() error {
	switch {
	case o.Dir == "":
		return errors.New("raftstore: Options.Dir is empty")
	case o.NodeID == "" || len(o.NodeID) > maxNodeIDBytes:
		return fmt.Errorf("raftstore: Options.NodeID has %d bytes, want 1 to %d", len(o.NodeID), maxNodeIDBytes)
	case strings.Contains(o.NodeID, "."):
		return fmt.Errorf("raftstore: Options.NodeID %q has a dot, which stands before a replica's incarnation", o.NodeID)
	case o.Listener == nil || o.Dial == nil:
		return errors.New("raftstore: Options.Listener and Options.Dial are needed")
	case o.SegmentBytes < wal.MinSegmentBytes || o.SegmentBytes > maxSegmentBytes:
		return fmt.Errorf("raftstore: Options.SegmentBytes is %d, want %d to %d", o.SegmentBytes, wal.MinSegmentBytes, maxSegmentBytes)
	case o.TransferRate < 0:
		return fmt.Errorf("raftstore: Options.TransferRate is %d, want 0 or more", o.TransferRate)
	case o.MinFree < 0:
		return fmt.Errorf("raftstore: Options.MinFree is %d, want 0 or more", o.MinFree)
	}
	return nil
}
