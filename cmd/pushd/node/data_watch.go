package node

import (
	"context"
	"fmt"

	"github.com/pushd/pushd/cluster/placement"
	"github.com/pushd/pushd/cmd/pushd/internal/datawatch"
)

// lostDataError is an [ErrDisk] for a file that was removed from under the node.
type lostDataError struct{ path string }

func (e *lostDataError) Error() string {
	return fmt.Sprintf("%s was deleted, moved or replaced while the node was running\n", e.path) +
		"The node stopped because its next start would not find the events that it acknowledges. " +
		"If the data was moved, move it back and restart the node. If not, restart it with an empty data directory, " +
		"which it fills from the other replicas; a single node needs its backup"
}

func (e *lostDataError) Unwrap() error { return ErrDisk }

// watchData fails the node if its data is deleted or replaced. The context ends then, or when stop is called.
// Nobody waits for the goroutine, because a hung disk would hold it. An edge node stores no events, and is not watched.
func (n *Node) watchData() (intact context.Context, stop func()) {
	intact, stop = context.WithCancel(context.Background())
	if n.cfg.Role == placement.RoleEdge {
		return intact, stop
	}
	watch := datawatch.New(n.dir.Path)
	go func() {
		defer stop()
		defer watch.Close()
		path := watch.Wait(intact)
		if intact.Err() == nil {
			n.fail(&lostDataError{path})
		}
	}()
	return intact, stop
}
