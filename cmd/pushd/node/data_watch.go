package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/pushd/pushd/cluster/placement"
	"github.com/pushd/pushd/cmd/pushd/internal/datawatch"
)

const lastLookWait = time.Second // for a disk that may hang

// LostDataError is an [ErrDisk] for a file that was removed from under the node. It is the only one after which a restart
// is unsafe: that could begin a new cluster.
type LostDataError struct{ path string }

func (e *LostDataError) Error() string {
	return fmt.Sprintf("%s was deleted, moved or replaced while the node was running\n", e.path) +
		"The node stopped because its next start would not find the events that it acknowledges. " +
		"If the data was moved, move it back and restart the node. If not, restart it with an empty data directory, " +
		"which it fills from the other replicas; a single node needs its backup"
}

func (e *LostDataError) Unwrap() error { return ErrDisk }

// dataWatch fails the node if its data is deleted or replaced.
type dataWatch struct {
	intact context.Context // ends then, or at stop
	stop   func()
	lost   chan string // receives the lost path, or "", after the watch has ended
}

// watchData starts a [dataWatch]. Nobody waits long for its goroutine, because a hung disk would hold it. An edge node
// stores no events, and is not watched.
func (n *Node) watchData() dataWatch {
	w := dataWatch{lost: make(chan string, 1)}
	w.intact, w.stop = context.WithCancel(context.Background())
	if n.cfg.Role == placement.RoleEdge {
		close(w.lost)
		return w
	}
	files := datawatch.New(n.dir.Path)
	go func() {
		defer w.stop()
		defer files.Close()
		path := files.Wait(w.intact)
		if w.intact.Err() == nil {
			n.fail(&LostDataError{path})
		} else {
			path = files.Look()
		}
		w.lost <- path
	}()
	return w
}

// explain ends the watch of a stopped node, and adds a loss of data to its disk error. A write can fail for a deletion
// before the watch has seen it, and a supervisor must not restart the node then.
func (w dataWatch) explain(err error) error {
	if _, known := errors.AsType[*LostDataError](err); known || !errors.Is(err, ErrDisk) {
		return err
	}
	w.stop()
	select {
	case path := <-w.lost:
		if path != "" {
			return errors.Join(err, &LostDataError{path})
		}
	case <-time.After(lastLookWait):
	}
	return err
}
