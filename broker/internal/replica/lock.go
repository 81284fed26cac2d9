package replica

import "sync"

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
