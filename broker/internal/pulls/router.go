package pulls

import (
	"context"
	"slices"
	"sync"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
)

// Options connect a [Router] to its node. All but Call are required.
type Options struct {
	Self    string // this node's id
	Catalog func() *catalog.Catalog
	Leader  func(partition uint16) (node string, known bool)
	Serve   func(context.Context, *Call) (Reply, error) // responds as this node's leaders

	// Call sends a request to [Router.Answer] on another node. nil: there is no other node.
	Call func(ctx context.Context, node string, req []byte) ([]byte, error)
}

// Router serves the workers of all consumers on one node.
type Router struct {
	o       Options
	leaders sync.Map // the node that last led each partition
	running context.Context
	stop    context.CancelFunc
	wg      sync.WaitGroup

	mu      sync.Mutex // guards what follows, and the queues
	waiting int
	queues  map[string]*queue // by the consumer's id
}

// queue has the pulls of one consumer.
type queue struct {
	waiting int
	parked  []chan []offer // longest waiting first; each has capacity 1
	next    uint16         // the partition that the next pull takes from first
}

// New returns a router, which has to be closed.
func New(o Options) *Router {
	r := &Router{o: o, queues: map[string]*queue{}}
	r.running, r.stop = context.WithCancel(context.Background())
	return r
}

// Close ends the waiting pulls, and waits for the calls that run in the background.
func (r *Router) Close() {
	r.mu.Lock()
	r.stop()
	r.mu.Unlock()
	r.wg.Wait()
}

// Waiting returns how many pulls of a consumer may wait on this node.
func (r *Router) Waiting(id string) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	if q := r.queues[id]; q != nil {
		return q.waiting
	}
	return 0
}

// Rewatch has one parked pull of each consumer survey the nodes again: a new leader may not know of it.
func (r *Router) Rewatch() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, q := range r.queues {
		q.unpark(nil)
	}
}

// Forget ends the parked pulls of a consumer that has left the catalog.
func (r *Router) Forget(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for q := r.queues[id]; q != nil && q.unpark(nil); {
	}
	delete(r.queues, id)
}

// NoSuchConsumer returns the error for an unknown name.
func NoSuchConsumer(name string) error {
	return protocol.NoSuchConsumer.Errorf("there is no consumer %.64q; GET /v1/consumers lists them", name)
}

// spawn runs f in a goroutine that Close waits for.
func (r *Router) spawn(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.running.Err() == nil {
		r.wg.Go(f)
	}
}

// wake passes a leader's offers to a parked pull.
func (r *Router) wake(c *Call) (reply Reply) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if q := r.queues[c.ID]; q != nil {
		reply.Woken = q.unpark(offersOf(c.From, c.Ready))
		reply.More = len(q.parked) > 0
	}
	return reply
}

// unpark passes offers to the pull that has waited longest, and reports whether there was one.
func (q *queue) unpark(offers []offer) bool {
	if len(q.parked) == 0 {
		return false
	}
	q.parked[0] <- offers
	q.parked = slices.Delete(q.parked, 0, 1)
	return true
}

// admit finds the consumer's queue, and counts a pull that may wait until leave is called.
func (p *pull) admit(waits bool) (leave func(), err error) {
	r, id, count := p.r, p.hook.ID, 0
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.queues[id] == nil {
		r.queues[id] = &queue{}
	}
	if p.queue = r.queues[id]; waits {
		if p.queue.waiting >= MaxWaiting || r.waiting >= maxAllWaiting {
			return nil, protocol.TooManyRequests.Errorf("a node holds at most %d waiting pulls per consumer and %d in all; use fewer pulls with a higher limit, or another node", MaxWaiting, maxAllWaiting)
		}
		count = 1
	}
	p.queue.waiting += count
	r.waiting += count
	return func() {
		if r.o.Catalog().Webhook(id) == nil { // the pull may have added the queue after the deletion
			r.Forget(id)
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		p.queue.waiting -= count
		r.waiting -= count
	}, nil
}

// park queues the pull for the calls of leaders until leave is called.
func (p *pull) park(woken chan []offer) (leave func()) {
	p.r.mu.Lock()
	defer p.r.mu.Unlock()
	p.queue.parked = append(p.queue.parked, woken)
	return func() {
		p.r.mu.Lock()
		defer p.r.mu.Unlock()
		p.queue.parked = slices.DeleteFunc(p.queue.parked, func(other chan []offer) bool { return other == woken })
	}
}
