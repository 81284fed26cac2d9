package webpush

import (
	"context"
	"maps"
	"sync"
	"time"
)

// pushServices shares this node's requests among push services, so that a slow one cannot hold all leases.
type pushServices struct {
	mu       sync.Mutex // guards what follows, and the fields of each service that say so
	byOrigin map[string]*pushService
}

// pushService is the state of one origin.
type pushService struct {
	slots chan struct{} // has an element for each request in flight

	// Guarded by pushServices.mu.
	users         int           // messages that have a slot or wait for one
	slow          chan struct{} // closed from when a request fails or has taken slowAfter, until another succeeds sooner
	authorization string
	signed        time.Time
}

func newPushServices() *pushServices { return &pushServices{byOrigin: map[string]*pushService{}} }

func (p *pushService) isSlow() bool {
	select {
	case <-p.slow:
		return true
	default:
		return false
	}
}

// slot is the permission for one request.
type slot struct {
	all     *pushServices
	service *pushService
	waited  bool // it was not free at once
}

// acquire waits for a slot until ctx ends, and returns nil without one. A first attempt does not wait for a slow service,
// because its lease could serve another.
func (all *pushServices) acquire(ctx context.Context, origin string, first bool) *slot {
	all.mu.Lock()
	s := &slot{all: all, service: all.join(origin)}
	var giveUp chan struct{}
	if first {
		giveUp = s.service.slow
	}
	admitted := ctx.Err() == nil && !(first && s.service.isSlow() && all.slowInFlight() >= maxSlowInFlight)
	taken := admitted && s.service.tryTake()
	all.mu.Unlock()
	if admitted && !taken {
		select {
		case s.service.slots <- struct{}{}:
			taken, s.waited = true, true
		case <-giveUp:
		case <-ctx.Done():
		}
	}
	if !taken {
		all.leave(s.service)
		return nil
	}
	return s
}

func (p *pushService) tryTake() bool {
	select {
	case p.slots <- struct{}{}:
		return true
	default:
		return false
	}
}

// join returns the service of an origin with one more user. all.mu is held.
func (all *pushServices) join(origin string) *pushService {
	p := all.byOrigin[origin]
	if p == nil {
		if len(all.byOrigin) >= maxServices {
			maps.DeleteFunc(all.byOrigin, func(_ string, p *pushService) bool { return p.users == 0 })
		}
		p = &pushService{slots: make(chan struct{}, maxInFlight), slow: make(chan struct{})}
		all.byOrigin[origin] = p
	}
	p.users++
	return p
}

func (all *pushServices) leave(p *pushService) {
	all.mu.Lock()
	defer all.mu.Unlock()
	p.users--
}

// slowInFlight counts the requests to slow services. all.mu is held.
func (all *pushServices) slowInFlight() (requests int) {
	for _, p := range all.byOrigin {
		if p.isSlow() {
			requests += len(p.slots)
		}
	}
	return requests
}

func (s *slot) release() {
	<-s.service.slots
	s.all.leave(s.service)
}

// measure notes whether the service is slow, from a request that starts now and calls finish when it ends. A service that
// fails counts as slow, because waiting for it gains nothing.
func (s *slot) measure() (finish func(failed bool)) {
	late := time.AfterFunc(slowAfter, func() { s.setSlow(true) })
	return func(failed bool) {
		if late.Stop() {
			s.setSlow(failed)
		}
	}
}

func (s *slot) setSlow(slow bool) {
	s.all.mu.Lock()
	defer s.all.mu.Unlock()
	switch p := s.service; {
	case slow == p.isSlow():
	case slow:
		close(p.slow)
	default:
		p.slow = make(chan struct{})
	}
}

// authorization returns the service's VAPID token, and calls sign if it is due for renewal. Apple asks senders to reuse it.
func (s *slot) authorization(now time.Time, sign func(expires time.Time) (string, error)) (_ string, err error) {
	s.all.mu.Lock()
	defer s.all.mu.Unlock()
	p := s.service
	if p.authorization == "" || now.Sub(p.signed).Abs() >= tokenReuse {
		p.signed = now
		p.authorization, err = sign(now.Add(tokenLifetime))
	}
	return p.authorization, err
}
