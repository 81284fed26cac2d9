// Package taskpool runs short tasks on goroutines that it reuses.
package taskpool

import "sync"

// maxIdleWorkers is the number of goroutines that a pool keeps between tasks.
const maxIdleWorkers = 8

// Pool runs any number of tasks at once, and reuses their goroutines: a new goroutine copies its stack each time
// the stack doubles, which costs more than a short task itself. The zero value is ready to use.
type Pool struct {
	running sync.WaitGroup

	mu     sync.Mutex    // guards what follows
	idle   []chan func() // capacity 1 each; the most recently used is last
	closed bool
}

// Go starts a task and never blocks. After Close it returns false and does not run the task.
func (p *Pool) Go(task func()) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return false
	}
	var next chan func()
	if n := len(p.idle); n > 0 {
		next, p.idle = p.idle[n-1], p.idle[:n-1]
	} else {
		fresh := make(chan func(), 1)
		p.running.Go(func() { p.work(fresh) })
		next = fresh
	}
	next <- task
	return true
}

// Close waits for the running tasks.
func (p *Pool) Close() {
	p.mu.Lock()
	for _, next := range p.idle {
		close(next)
	}
	p.idle, p.closed = nil, true
	p.mu.Unlock()
	p.running.Wait()
}

func (p *Pool) work(next chan func()) {
	for task := range next {
		if task(); !p.keep(next) {
			return
		}
	}
}

// keep offers a goroutine for another task, and reports whether the pool wants it.
func (p *Pool) keep(next chan func()) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || len(p.idle) == maxIdleWorkers {
		return false
	}
	p.idle = append(p.idle, next)
	return true
}
