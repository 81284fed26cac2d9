package durable

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// Options configure a [Guard].
type Options struct {
	Dir    string
	Failed func(error) // is called once, with the first failure; it must not block

	// Sync replaces the system call, for tests. nil means the real one.
	Sync func(*os.File) error
}

// Guard watches the syncs of the files below one directory.
type Guard struct {
	options Options
	prefix  string // the absolute path of the directory, with a separator at its end
	workDir string // which relative names start from

	running sync.Map // by file name, a channel that is closed when that sync has ended
	failure atomic.Pointer[error]
}

// guards are those of the process. Only simulations have more than one.
var guards struct {
	mu   sync.RWMutex // guards list
	list []*Guard
}

// Watch guards a directory until [Guard.Close].
func Watch(o Options) *Guard {
	g := &Guard{options: o}
	g.workDir, _ = os.Getwd() // without it, relative names are compared as they are
	g.prefix = g.resolve(o.Dir)
	guards.mu.Lock()
	defer guards.mu.Unlock()
	guards.list = append(guards.list, g)
	return g
}

// Close ends the watch.
func (g *Guard) Close() {
	guards.mu.Lock()
	defer guards.mu.Unlock()
	guards.list = slices.DeleteFunc(guards.list, func(other *Guard) bool { return other == g })
}

// resolve returns an absolute path with one separator at its end.
func (g *Guard) resolve(name string) string {
	if !filepath.IsAbs(name) {
		name = filepath.Join(g.workDir, name)
	}
	return strings.TrimSuffix(filepath.Clean(name), "/") + "/"
}

// guardOf returns the guard of the innermost directory that contains a file, nil if there is none.
func guardOf(name string) (found *Guard) {
	guards.mu.RLock()
	defer guards.mu.RUnlock()
	for _, g := range guards.list {
		if strings.HasPrefix(g.resolve(name), g.prefix) && (found == nil || len(g.prefix) >= len(found.prefix)) {
			found = g
		}
	}
	return found
}

// awaitTurn waits for any other sync of the same file, since only one of the two may be told of a failed write-back.
func (g *Guard) awaitTurn(name string) (release func()) {
	done := make(chan struct{})
	for {
		other, running := g.running.LoadOrStore(name, done)
		if !running {
			break
		}
		<-other.(chan struct{})
	}
	return func() {
		g.running.Delete(name)
		close(done)
	}
}

func (g *Guard) sync(f *os.File, sync func(*os.File) error) error {
	if failure := g.failure.Load(); failure != nil {
		return *failure
	}
	if g.options.Sync != nil {
		sync = g.options.Sync
	}
	err := named(f, sync(f))
	if err == nil || errors.Is(err, os.ErrClosed) { // a file that was closed meanwhile has not reached the kernel
		return err
	}
	first := g.failure.CompareAndSwap(nil, new(err))
	if first {
		g.options.Failed(err)
	}
	return err
}
