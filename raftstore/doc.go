// Package raftstore runs all Raft groups of a node in one directory and over one listener.
//
// A [Store] holds the groups of a node. A [Group] is the node's replica of one replicated log. The caller's
// [StateMachine] applies the entries of the log. For this package, entries are just bytes.
//
// # Promises
//
//   - [Group.Propose] returns without an error only after the entry is synced to disk on a quorum and applied here.
//     ErrNotLeader means that the entry will certainly not be applied, ErrOutcomeUnknown that it may be.
//   - Data is checked against a CRC when it is read from disk. Damaged data is never applied, served or counted in a
//     vote. The replicas that it may belong to are rebuilt: they start empty under another Raft id, and their leaders
//     send them the data ([Options].Rebuild, [Group.Quarantine]). If there is no other node, they refuse to open.
//     Until [Options].Replaceable agrees, their files and their records in the log stay as they are.
//   - A write or sync that fails stops the store for good: Options.Fatal is called once and nothing more is
//     acknowledged. The sync is not tried again, since the kernel may have dropped the dirty pages by then.
//   - An invalid frame at the end of the log is normal after a crash, and is cut off. If valid frames follow, it is
//     damage, and is reported as ErrDamaged.
//   - On a disk that is nearly full, commands are rejected ([Store.Writable], ErrDiskFull), except those of a
//     [SpaceFreer]. Votes are still stored.
//   - [Store.Erase] removes the commands that snapshots cover from all files of the log.
//
// # Parts
//
// Package wal is one log for all groups, with one sync at a time. Package disk is the file system and its free space.
//
//	store           opens the directory, owns the groups, decides when to take snapshots
//	group           the methods of a group                 members      a group's replicas
//	machine         adapts StateMachine to hashicorp/raft  raftlog      adapts a group's log to hashicorp/raft
//	snapshot        state file, manifest and attachments
//	transport       all groups over two connections per peer; codec has the format of their messages
//	grouptransport  one group's messages                   replication  what a leader knows of its followers
//	transfer        sends attachments to a follower        fetch        receives them
//	quarantine      rebuilds replicas with damaged data    survivor     lets one replica continue alone, offline
//	probe           finds out that a leader is dead        campaign     which replica stands for election, and when
//	handover        moves the leadership to another voter  purge        erases and shrinks the log
//	aside           gives up the leadership without a transfer
//
// hashicorp/raft makes the decisions. This package stores its data and sends its messages. Its stores never return an
// error to hashicorp/raft, which would panic or go on without the disk: they block until the node has stopped.
//
// # Concurrency
//
// Everything exported may be called from any goroutine. One writer goroutine owns the files of the write-ahead log. Each
// group has a lock for its index and its newest entries. It is held while a record is added to the pending frame, so the
// lock order is group, then wal. The transport has one reader and one writer for each connection. They never wait for a
// group: if a group can not keep up, its requests are refused. StateMachine calls for one group never overlap.
//
// DESIGN.md has the formats, the reasons and the rejected alternatives.
package raftstore
