package raftstore

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"

	"github.com/pushd/pushd/raftstore/disk"
)

// fetchDir is in the directory of a group and holds attachments while they are received. It survives a restart.
const fetchDir = "fetch"

// Holder is a StateMachine that stores attachments. What it has of an attachment need not be sent again.
type Holder interface {
	// Held returns the path of the attachment in the state machine, "" if it has none of that name. The file is only
	// read or linked.
	Held(name string) (path string)
	// Removed reports whether a snapshot is complete without this attachment: the state machine has removed it, or can
	// make it again. Any other attachment that is missing or too short is damage.
	Removed(name string) bool
}

// attachmentReceiver receives the attachments of a snapshot. One goroutine owns it.
type attachmentReceiver struct {
	snapshots *snapshotStore
	held      func(name string) string
	aside     func(name string) (string, error) // returns a path in the quarantine
	room      func(bytes int) error             // returns an error if the disk is too full for a write

	now     Attachment
	file    disk.File // nil between attachments, and while nothing of this one is written
	have    int64
	sum     uint32
	linked  bool             // the attachment is a link to the state machine's own file
	arrived map[string]int64 // complete and checked: name, size
}

func (x *attachmentReceiver) path() string {
	return filepath.Join(x.snapshots.dir, fetchDir, x.now.Name)
}

// offer begins an attachment. It returns how many of its bytes are here already, and their checksum.
func (x *attachmentReceiver) offer(a Attachment) (have int64, sum uint32, err error) {
	if err := x.close(); err != nil {
		return 0, 0, err
	}
	x.now, x.have, x.sum, x.linked = a, 0, 0, false
	if err := x.snapshots.fs.MkdirAll(filepath.Join(x.snapshots.dir, fetchDir), 0o700); err != nil {
		return 0, 0, err
	}
	if x.have, err = x.sizeOf(x.path()); err != nil || x.have > a.Size {
		return x.nothing(err)
	}
	if x.have == 0 {
		if err := x.takeHeld(); err != nil {
			return x.nothing(err)
		}
	}
	if x.have == 0 {
		return 0, 0, nil
	}
	f, err := x.snapshots.fs.OpenFile(x.path(), os.O_RDONLY, 0)
	if err != nil {
		return 0, 0, err
	}
	defer f.Close()
	x.sum, err = crcOf(f, x.have)
	return x.have, x.sum, err
}

func (x *attachmentReceiver) nothing(err error) (int64, uint32, error) {
	x.have, x.sum = 0, 0
	return 0, 0, err
}

func (x *attachmentReceiver) sizeOf(path string) (int64, error) {
	f, err := x.snapshots.fs.OpenFile(path, os.O_RDONLY, 0)
	if disk.IsNotExist(err) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	defer f.Close()
	return f.Size()
}

// takeHeld uses the file that the state machine has: by a link if it is complete, else by a copy, since it may still
// change.
func (x *attachmentReceiver) takeHeld() error {
	path := x.held(x.now.Name)
	if path == "" {
		return nil
	}
	size, err := x.sizeOf(path)
	if err != nil || size == 0 {
		return err
	}
	_ = x.snapshots.fs.Remove(x.path())
	if size == x.now.Size && x.snapshots.fs.Link(path, x.path()) == nil {
		x.have, x.linked = size, true
		return nil
	}
	in, err := x.snapshots.fs.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer in.Close()
	if err := x.create(); err != nil {
		return err
	}
	_, err = io.Copy(writerFunc(x.write), io.NewSectionReader(in, 0, min(size, x.now.Size)))
	return cmp.Or(err, x.close())
}

// write adds bytes to the open file, unless the disk is full.
func (x *attachmentReceiver) write(data []byte) (int, error) {
	err := x.room(len(data))
	if err != nil {
		return 0, err
	}
	n, err := x.file.WriteAt(data, x.have)
	x.have += int64(n)
	return n, err
}

// create begins with an empty file. The state machine's file stays as it is.
func (x *attachmentReceiver) create() (err error) {
	_ = x.snapshots.fs.Remove(x.path())
	x.file, err = openBulk(x.snapshots.fs, x.path(), os.O_RDWR|os.O_CREATE|os.O_TRUNC)
	return err
}

// chunk writes bytes after those that are here. If at is 0, the attachment begins again.
func (x *attachmentReceiver) chunk(at int64, data []byte) error {
	switch {
	case at == 0 && (x.have > 0 || x.file == nil):
		if x.linked {
			x.keepDamaged()
		}
		if err := cmp.Or(x.close(), x.create()); err != nil {
			return err
		}
		x.have, x.sum, x.linked = 0, 0, false
	case at != x.have || at+int64(len(data)) > x.now.Size:
		return fmt.Errorf("%w: bytes at %d where %d of %d are there", errFrame, at, x.have, x.now.Size)
	case x.file == nil:
		f, err := openBulk(x.snapshots.fs, x.path(), os.O_RDWR)
		if err != nil {
			return err
		}
		x.file = f
	}
	if at+int64(len(data)) > x.now.Size {
		return fmt.Errorf("%w: more than %d bytes", errFrame, x.now.Size)
	}
	_, err := x.write(data)
	if err != nil {
		return err
	}
	x.sum = crc32.Update(x.sum, crcTable, data)
	return nil
}

// keepDamaged keeps the state machine's file for the operator, since it differs from the leader's.
func (x *attachmentReceiver) keepDamaged() {
	if to, err := x.aside(x.now.Name); err == nil {
		_ = x.snapshots.fs.Link(x.path(), to)
	}
}

// end checks the whole attachment and makes it durable.
func (x *attachmentReceiver) end(sum []byte) error {
	if len(sum) != 4 {
		return errFrame
	}
	if x.have == 0 && x.file == nil {
		if err := x.create(); err != nil { // an empty file
			return err
		}
	}
	if x.have != x.now.Size || x.sum != binary.LittleEndian.Uint32(sum) {
		_ = x.close()
		_ = x.snapshots.fs.Remove(x.path())
		return fmt.Errorf("%w: %q", errDiffers, x.now.Name)
	}
	if x.file == nil {
		f, err := openBulk(x.snapshots.fs, x.path(), os.O_RDWR)
		if err != nil {
			return err
		}
		x.file = f
	}
	if err := x.file.Sync(); err != nil {
		return err
	}
	x.arrived[x.now.Name] = x.now.Size
	return x.close()
}

func (x *attachmentReceiver) close() error {
	if x.file == nil {
		return nil
	}
	f := x.file
	x.file = nil
	return f.Close()
}
