package edge

import (
	"context"
	"net/http"
	"strings"
	"sync"

	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/edge/auth"
	"github.com/pushd/pushd/edge/internal/loop"
	"github.com/pushd/pushd/edge/limits"
	"github.com/pushd/pushd/protocol"
)

// waitingPullBytes estimates what a waiting pull holds: its goroutine and its request.
const waitingPullBytes = 32 << 10

// waitingPulls are the pulls that wait for events. They run in handlers, so they have no sessions.
type waitingPulls struct {
	mu  sync.Mutex // guards all
	all map[*waitingPull]struct{}
}

type waitingPull struct {
	who    *auth.Principal // nil: authentication is off
	cancel context.CancelFunc
}

func isPull(r *http.Request) bool {
	return strings.HasPrefix(r.URL.Path, "/v1/consumers/") && strings.HasSuffix(r.URL.Path, "/pull")
}

// admitPull is the server's [api.AdmitPull]. It applies the limits of long polls, but counts pulls apart from
// subscribers, so that idle workers cannot keep those out.
func (s *Server) admitPull(r *http.Request) (_ context.Context, done func(), err error) {
	switch memory := &s.loops.Memory; {
	case s.draining.Err() != nil:
		return nil, nil, protocol.ShuttingDown.Errorf("this node is shutting down; pull from another node")
	case memory.Pressure() == loop.Full:
		return nil, nil, memory.Reject("another waiting pull")
	}
	of := limits.ClientOf(r.Context())
	from := &limits.Client{ViaProxy: of != nil && of.ViaProxy} // of belongs to the connection's loop
	if err := s.limiter.CountReader(from, r); err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithCancel(r.Context())
	p := &waitingPull{api.PrincipalOf(r), cancel}
	stop := context.AfterFunc(s.draining, cancel)
	s.loops.Memory.Add(waitingPullBytes)
	done = func() {
		stop()
		cancel()
		s.pulls.remove(p)
		s.limiter.ReaderLeft(from)
		s.loops.Memory.Add(-waitingPullBytes)
	}
	if most := s.options.Limits.Readers; !s.pulls.add(p, most) {
		done()
		s.metrics.Reached.Add(limits.Readers)
		return nil, nil, protocol.TooManyReaders.Errorf("this node has %d waiting pulls, the maximum (--max-readers); try another node", most)
	}
	p.endIfRevoked() // endRevoked may have run since the request was authorized
	return ctx, done, nil
}

func (w *waitingPulls) add(p *waitingPull, most int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.all) >= most {
		return false
	}
	if w.all == nil {
		w.all = map[*waitingPull]struct{}{}
	}
	w.all[p] = struct{}{}
	return true
}

func (w *waitingPulls) remove(p *waitingPull) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.all, p)
}

func (w *waitingPulls) endRevoked() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for p := range w.all {
		p.endIfRevoked()
	}
}

func (p *waitingPull) endIfRevoked() {
	if p.who != nil && p.who.IsRevoked() {
		p.cancel()
	}
}
