package schedule

import (
	"sync"
	"sync/atomic"
)

// Task is work for a loop that another goroutine has sent.
type Task interface{ Run() }

// Call is a function as a task.
type Call func()

// Run calls f.
func (f Call) Run() { f() }

// Inbox is a loop's queue of tasks from other goroutines.
type Inbox struct {
	Wake     func()      // wakes the loop
	Sleeping atomic.Bool // the loop sleeps, or is about to: Add must call Wake

	mu     sync.Mutex // guards tasks and closed
	tasks  []Task
	closed bool
	spare  []Task // an empty slice that Each uses again; the loop's own
}

// Add adds a task and wakes the loop. It returns false if the loop has ended.
func (b *Inbox) Add(t Task) bool {
	b.mu.Lock()
	if b.closed {
		b.mu.Unlock()
		return false
	}
	b.tasks = append(b.tasks, t)
	b.mu.Unlock()
	if b.Sleeping.Swap(false) {
		b.Wake()
	}
	return true
}

// Sleep reports whether the loop may sleep, because there is no task. The next Add
// wakes it.
func (b *Inbox) Sleep() bool {
	b.Sleeping.Store(true) // first, so that no Add is missed
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.tasks) == 0
}

// Each removes all tasks and calls do with each of them.
func (b *Inbox) Each(do func(Task)) {
	b.mu.Lock()
	got := b.tasks
	b.tasks = b.spare[:0]
	b.mu.Unlock()
	for _, t := range got {
		do(t)
	}
	clear(got)
	b.spare = got
}

// Close refuses further tasks.
func (b *Inbox) Close() {
	b.mu.Lock()
	b.closed = true
	b.mu.Unlock()
}
