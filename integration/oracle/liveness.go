package oracle

import (
	"fmt"
	"strings"
	"sync"
	"time"
)

// Liveness checks that a node either serves or has exited with a message.
type Liveness struct {
	Patience time.Duration // for which a running node may not respond; longer than any freeze

	mu     sync.Mutex           // guards silent
	silent map[string]time.Time // by node, the first request in a row without a response
}

// Request takes the outcome of a request. excused is true if the node responded, with any status, or was not running.
func (l *Liveness) Request(node string, began time.Time, excused bool) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	since, silent := l.silent[node]
	switch {
	case excused:
		delete(l.silent, node)
	case l.silent == nil:
		l.silent = map[string]time.Time{node: began}
	case !silent:
		l.silent[node] = began
	case began.Sub(since) > l.Patience:
		delete(l.silent, node)
		return fmt.Errorf("%s has neither responded nor exited for %v", node, began.Sub(since))
	}
	return nil
}

// CheckExit checks the exit code and the standard error of a node that exited by itself.
func CheckExit(node string, code int, stderr string) error {
	if code == 0 || !strings.Contains("\n"+stderr, "\npushctl: ") {
		return fmt.Errorf("%s exited by itself with code %d, want a failure and an error message:\n%s", node, code, stderr)
	}
	return nil
}
