package recovery

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// keepOwner returns a function that gives the files which root has written in a data directory to the owner of the node's
// identity. Otherwise the service's user could not start the node.
func keepOwner(dir string) (restore func() error) {
	info, err := os.Stat(filepath.Join(dir, "node.json"))
	if err != nil || os.Geteuid() != 0 || ownerOf(info).Uid == 0 {
		return func() error { return nil }
	}
	return func() error {
		if err := chownFromRoot(dir, ownerOf(info)); err != nil {
			return fmt.Errorf("give the files in %s back to user %d: %w", dir, ownerOf(info).Uid, err)
		}
		return nil
	}
}

func ownerOf(info fs.FileInfo) *syscall.Stat_t { return info.Sys().(*syscall.Stat_t) }

// chownFromRoot follows no link out of the directory, and leaves alone what belongs to a mount point.
func chownFromRoot(dir string, to *syscall.Stat_t) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()
	return fs.WalkDir(root.FS(), ".", func(path string, _ fs.DirEntry, err error) error {
		if path == "lost+found" {
			return fs.SkipDir
		}
		if err != nil || path == "." {
			return err
		}
		info, err := root.Lstat(path)
		if err != nil || ownerOf(info).Uid != 0 {
			return err
		}
		return root.Lchown(path, int(to.Uid), int(to.Gid))
	})
}
