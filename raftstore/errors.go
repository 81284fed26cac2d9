package raftstore

import (
	"errors"

	"github.com/pushd/pushd/raftstore/disk"
	"github.com/pushd/pushd/raftstore/wal"
)

// Errors that callers compare.
var (
	// ErrNotLeader says that this replica does not lead the group, and that the entry was certainly not proposed.
	ErrNotLeader = errors.New("this replica does not lead the group")
	// ErrOutcomeUnknown says that the entry was proposed, and may be applied or not.
	ErrOutcomeUnknown = errors.New("the entry was proposed but its outcome is unknown")
	// ErrTooLarge says that an entry has more than MaxEntryBytes.
	ErrTooLarge = errors.New("entry is too large")
	// ErrClosed says that the store or the group was closed.
	ErrClosed = wal.ErrClosed
	// ErrDamaged says that synced bytes on this disk fail their check. The replica must not vote.
	ErrDamaged = wal.ErrDamaged
	// ErrVersion says that a pushd with another data format has written the data. The data is left as it is.
	ErrVersion = wal.ErrVersion
	// ErrNoGroup says that the group is not open here.
	ErrNoGroup = errors.New("no such group on this node")
	// ErrGroupOpen says that the group is open already.
	ErrGroupOpen = errors.New("group is open already")
	// ErrDiskFull says that the disk has too little room for new commands. They are taken again when there is more.
	ErrDiskFull = disk.ErrFull
	// ErrDisk says that a write or sync of the log failed; the node must stop.
	ErrDisk = wal.ErrDisk
)

// KeptError says that damaged data was left as it is, because [Options].Replaceable has declined for some groups. The call
// can be repeated.
type KeptError struct {
	Groups []uint16
	Damage error
}

func (e *KeptError) Error() string { return e.Damage.Error() }
func (e *KeptError) Unwrap() error { return e.Damage }
