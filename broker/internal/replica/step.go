package replica

import "github.com/pushd/pushd/broker/internal/paging"

// A sealed index is a mapped file, so any access to it may need the disk. Code that uses an index therefore runs as a
// step: a function that is called under p.mu, and that ends at the first page which is not in memory. The page is then
// loaded without the lock, and the step is called again. So a step resets or resumes whatever it collects.

// pace says whether work keeps to the node's [Budget].
type pace bool

const (
	paced  pace = false
	urgent pace = true // publishes wait for it
)

// view runs a step under the read lock until it completes.
func (p *Replica) view(step func()) {
	var loader paging.Loader
	for range maxMisses {
		miss := p.tryView(step)
		if miss == nil {
			return
		}
		p.budget.loadPage(&loader, miss)
	}
	p.viewWith(waitForDisk, step)
}

// tryView runs a step under the read lock once. It returns nil if the step has completed.
func (p *Replica) tryView(step func()) *paging.Miss { return p.viewWith(abortOnMiss, step) }

// runner is a way to call a step. If it were a function, every step and all that it refers to would be on the heap.
type runner int

const (
	abortOnMiss runner = iota
	// waitForDisk is the last resort of a step that keeps missing pages, because the page cache may be too small for it.
	waitForDisk
)

func (r runner) call(step func()) *paging.Miss {
	if r == abortOnMiss {
		return paging.Attempt(step)
	}
	step()
	return nil
}

func (p *Replica) viewWith(run runner, step func()) *paging.Miss {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return run.call(step)
}

// viewInParts runs a step of background work under the read lock, within the budget, for as long as it reports more.
func (p *Replica) viewInParts(step func() (more bool)) {
	p.inParts(paced, func(run runner) (o outcome) {
		o.miss = p.viewWith(run, func() { o.more = step() })
		return o
	})
}

// outcome is how an attempt has ended.
type outcome struct {
	more    bool
	miss    *paging.Miss
	removed bool // it has removed events, so even a miss leaves less to do
}

// inParts repeats an attempt until it has neither a miss nor more to do. The first is not paced, because most work
// needs no second. After maxMisses without progress, one attempt waits for the disk.
func (p *Replica) inParts(pace pace, attempt func(runner) outcome) {
	loader, misses := paging.Loader{Wide: true}, 0
	for o := attempt(abortOnMiss); o.more || o.miss != nil; {
		switch {
		case o.miss != nil && pace == urgent:
			loader.Load(o.miss)
		case o.miss != nil:
			p.budget.loadPage(&loader, o.miss)
		}
		if misses++; o.miss == nil || o.removed {
			misses = 0
		}
		switch {
		case misses >= maxMisses:
			o = attempt(waitForDisk)
		case pace == urgent || o.miss != nil:
			o = attempt(abortOnMiss)
		default:
			p.budget.step(func() { o = attempt(abortOnMiss) })
		}
	}
}

// viewAtOnce is view outside the budget, for a step that publishes wait for.
func (p *Replica) viewAtOnce(step func()) {
	p.inParts(urgent, func(run runner) outcome { return outcome{miss: p.viewWith(run, step)} })
}

// update runs a step under the write lock for as long as it reports more, or is interrupted.
func (p *Replica) update(pace pace, step func() (more bool)) {
	p.inParts(pace, func(run runner) outcome {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.attemptWith(run, step)
	})
}

// updateUrgently is an urgent update for a caller that holds the write lock, which it releases at times.
func (p *Replica) updateUrgently(step func() (more bool)) {
	if more, _ := p.attempt(step); more {
		p.mu.Unlock()
		defer p.mu.Lock()
		p.update(urgent, step)
	}
}

// shareUsed is the panic that interrupts a step which has removed its share of events.
type shareUsed struct{}

// attempt runs a step that changes the state, once. A missing page or [Replica.spend] interrupts it, and then more is
// true. The state must be valid at those points. p.mu is held for writing.
func (p *Replica) attempt(step func() (more bool)) (more bool, miss *paging.Miss) {
	o := p.attemptWith(abortOnMiss, step)
	return o.more, o.miss
}

func (p *Replica) attemptWith(run runner, step func() (more bool)) (o outcome) {
	p.share, o.more = trimChunk+1, true
	defer func() {
		o.removed, p.share = p.share <= trimChunk, 0
		if r := recover(); r != nil && r != (shareUsed{}) {
			panic(r)
		}
	}()
	o.miss = run.call(func() { o.more = step() })
	return o
}

// spend precedes the removal of a record. Inside an attempt, it ends one that has had its share.
func (p *Replica) spend() {
	if p.share > 0 {
		if p.share--; p.share == 0 {
			panic(shareUsed{})
		}
	}
}

// try reports whether a step that changes the state has completed in one attempt. p.mu is held for writing.
func (p *Replica) try(step func()) (done bool) {
	more, _ := p.attempt(func() bool {
		step()
		return false
	})
	return !more
}
