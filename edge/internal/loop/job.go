package loop

import (
	"fmt"
	"runtime/debug"

	"github.com/pushd/pushd/edge/internal/admission"
)

// Owner is whatever waits for the result of a [Job].
type Owner interface {
	// Active reports whether the result is still needed. It is called on the loop.
	Active() bool
}

// Job is work that may block. Exactly one of Done and Discard runs: after Work, or
// instead of it if the loop exits first.
type Job struct {
	Owner Owner
	Conn  ID   // closed if Done panics; optional
	Disk  bool // Work reads from disk, so it queues behind the node's other disk reads

	// Client learns when the peer of Conn closes, so that Work can be skipped. Optional.
	Client *admission.Client

	// Work runs outside the loop and must not use the loop's state. A panic is logged and
	// becomes its error.
	Work func() error
	// Done runs on the loop if the owner is still active.
	Done func(error)
	// Discard releases what Work has acquired if the owner is gone or the loop has exited.
	// It may run on any goroutine. Optional.
	Discard func()
}

// Go starts a job.
func (l *Loop) Go(j Job) {
	r := &running{Job: j, loop: l}
	if j.Client != nil {
		l.clients[j.Conn] = j.Client
	}
	if c := l.Find(j.Conn); c != nil && c.IsStream() {
		r.stream = c.stream()
		r.stream.AddJobs(1)
	}
	if j.Disk {
		l.disk.waiting = append(l.disk.waiting, r)
		l.disk.submit()
	} else {
		l.group.options.Tasks.Add(1) // Tasks.Go would allocate one more closure per job
		go r.workAlone()
	}
}

// DiskShare returns how many records a disk job should read: at most limit, and fewer
// while other jobs wait. Any goroutine may call it.
func (l *Loop) DiskShare(limit int) int { return l.group.disk.Page(limit) }

// diskJobs limits a loop's undelivered disk jobs. The disk can be faster than the loop, and
// results would pile up.
type diskJobs struct {
	submitted int
	waiting   []*running
}

func (d *diskJobs) submit() {
	for ; len(d.waiting) > 0 && d.submitted < maxDiskJobs; d.submitted++ {
		r := d.waiting[0]
		d.waiting[0], d.waiting = nil, d.waiting[1:]
		r.loop.group.disk.Do(r.work)
	}
}

type running struct {
	Job
	loop   *Loop
	stream Stream // of Conn; nil: it is none
	err    error
}

func (r *running) workAlone() {
	defer r.loop.group.options.Tasks.Done()
	r.work()
}

func (r *running) work() {
	defer func() {
		if reason := recover(); reason != nil {
			r.err = fmt.Errorf("panic: %v", reason)
			r.loop.group.options.Log.Error("a connection's job panicked", "err", r.err, "stack", string(debug.Stack()))
		}
		if !r.loop.Schedule(r) {
			r.discard()
		}
	}()
	r.err = r.Work()
}

// Run delivers the result on the loop.
func (r *running) Run() {
	defer r.loop.recovered(r.Conn)
	if r.Client != nil {
		delete(r.loop.clients, r.Conn)
	}
	if r.stream != nil {
		r.stream.AddJobs(-1)
	}
	if r.Disk {
		r.loop.disk.submitted--
		r.loop.disk.submit()
	}
	if r.Owner.Active() {
		r.Done(r.err)
	} else {
		r.discard()
	}
}

func (r *running) discard() {
	if r.Discard != nil {
		r.Discard()
	}
}
