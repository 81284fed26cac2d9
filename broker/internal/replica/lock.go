package replica

import "sync"

// stateLock is [Replica.mu]. It tells the topic table when it is held for writing. A writer therefore always gets the
// topics themselves, never a copy that could go stale, and a reader loads none.
type stateLock struct {
	sync.RWMutex
	replica *Replica
}

func (l *stateLock) Lock() {
	l.RWMutex.Lock()
	l.replica.topics.BeginChange()
}

// Unlock invalidates all pointers to topics.
func (l *stateLock) Unlock() {
	l.replica.topics.EndChange(l.replica.now)
	l.RWMutex.Unlock()
}

// fileLock is a mutex that may be held during slow I/O. It waits on a channel, because a goroutine that waits for a
// [sync.Mutex] stops the clock of testing/synctest, and a simulated disk stall would then never end.
type fileLock struct {
	once sync.Once
	held chan struct{}
}

func (l *fileLock) Lock() {
	l.once.Do(func() { l.held = make(chan struct{}, 1) })
	l.held <- struct{}{}
}

func (l *fileLock) Unlock() { <-l.held }
