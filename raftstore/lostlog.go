package raftstore

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/pushd/pushd/raftstore/disk"
)

// While a group that has lost records waits, the log frees no segment. Before that can fill the disk, the group gets a copy
// of the segments that have its records, and the log drops it. The copy then marks the group as damaged.
const (
	lostLogDir    = "log"     // in the group's directory
	lostLogTemp   = "log.tmp" // beside the groups' directories
	lostLogGrowth = 4         // segments that the log gains before the copy is made
)

// lost returns why a group may have lost records, or nil.
func (s *Store) lost(id uint16) error {
	if why := s.wal.Lost(id); why != nil { // first, since the copy is in place before that ends
		return why
	}
	copied, err := disk.Exists(s.opts.FS, s.groupPath(id), lostLogDir)
	if copied {
		return fmt.Errorf("%w: the log has lost records of this group, and %s has the others", ErrDamaged, filepath.Join(s.groupPath(id), lostLogDir))
	}
	return err
}

// releaseLog makes that copy for one group, if it is due and the disk has room.
func (s *Store) releaseLog() {
	d, stats := s.wal.Damage(), s.Stats()
	if d == nil || len(d.Groups) == 0 || s.opts.surveyOnly {
		return
	}
	_, segments := s.wal.Size()
	if segments < len(d.Segments)+lostLogGrowth || stats.Free < stats.MinFree+int64(len(d.Segments))*s.opts.SegmentBytes {
		return
	}
	id, temp := slices.Min(slices.Collect(maps.Keys(d.Groups))), filepath.Join(s.dir, lostLogTemp)
	err := s.copySegments(d.Segments, temp)
	if err == nil {
		err = s.moveLostLog(id, temp)
	}
	err = errors.Join(err, s.opts.FS.RemoveAll(temp))
	if err != nil {
		s.opts.Log.Warn("cannot copy the log of a damaged group, so the log keeps growing", "group", id, "err", err)
	}
}

func (s *Store) copySegments(paths []string, dir string) error {
	fsys := s.opts.FS
	err := fsys.MkdirAll(dir, 0o700)
	for _, path := range paths {
		if err == nil {
			err = copyDurably(fsys, path, filepath.Join(dir, filepath.Base(path)))
		}
	}
	if err != nil {
		return err
	}
	return fsys.SyncDir(dir)
}

func copyDurably(fsys disk.FS, from, to string) error {
	in, err := fsys.OpenFile(from, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := openBulk(fsys, to, os.O_WRONLY|os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return err
	}
	_, err = io.Copy(struct{ io.Writer }{out}, struct{ io.Reader }{in})
	if err == nil {
		err = out.Sync()
	}
	return errors.Join(err, out.Close())
}

// moveLostLog does nothing if the group has been rebuilt or dropped meanwhile.
func (s *Store) moveLostLog(id uint16, copied string) error {
	defer s.lockRemoval()()
	if s.wal.Lost(id) == nil {
		return nil
	}
	fsys, to := s.opts.FS, filepath.Join(s.groupPath(id), lostLogDir)
	err := errors.Join(fsys.MkdirAll(s.groupPath(id), 0o700), fsys.RemoveAll(to))
	if err == nil {
		err = fsys.Rename(copied, to)
	}
	if err == nil {
		err = errors.Join(fsys.SyncDir(s.groupPath(id)), fsys.SyncDir(s.dir))
	}
	if err != nil {
		return err
	}
	return s.wal.Drop(id)
}

// lockRemoval keeps that move apart from the removal of a group.
func (s *Store) lockRemoval() (unlock func()) {
	s.removing <- struct{}{}
	return func() { <-s.removing }
}
