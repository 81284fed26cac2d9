package node

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/pushd/pushd/cmd/pushd/internal/control"
)

// syncFailed stops the node after any failed sync in its data directory. Package durable has the reason.
func (n *Node) syncFailed(err error) { n.fail(control.DiskFailure(err)) }

// deniedError says that the node may not use a part of its data directory.
type deniedError struct {
	err error
	dir string
}

func (e *deniedError) Error() string {
	return fmt.Sprintf("%v\nThe node's user may not use that path; no data is lost. "+
		"If a node has run there as another user, such as root, give the files back: chown -R %d:%d %s", e.err, os.Geteuid(), os.Getegid(), e.dir)
}

func (e *deniedError) Unwrap() error { return e.err }

// adviseOnOwner adds the remedy to an error of access below the data directory, and returns any other as it is.
func adviseOnOwner(err error, dir string) error {
	_, advised := errors.AsType[*deniedError](err)
	if advised || !errors.Is(err, fs.ErrPermission) || !strings.Contains(err.Error(), filepath.Clean(dir)) {
		return err
	}
	return &deniedError{err, dir}
}
