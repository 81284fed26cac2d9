package webhook

import "slices"

// usage counts what each owner holds of a shared limit.
type usage struct {
	total   int
	byOwner map[string]int
}

func (u *usage) add(owner string, n int) {
	if u.total += n; owner == "" {
		return
	}
	if u.byOwner == nil {
		u.byOwner = map[string]int{}
	}
	if u.byOwner[owner] += n; u.byOwner[owner] == 0 {
		delete(u.byOwner, owner)
	}
}

// allows reports whether an owner may take one more. An owner must hold less than what is free, so one gets at most
// half, and each leaves some for the next. Webhooks without an owner are the operator's, who may use everything.
func (u *usage) allows(owner string, limit int) bool { return u.byOwner[owner] < limit-u.total }

// pool limits the requests in flight of the endpoints that share it. The dispatcher's mutex guards it.
type pool struct {
	usage
	limit     int
	endpoints int // that share it
	waiting   []*endpoint
}

// admits reports whether an endpoint may start a request. A part of a shared pool is reserved for endpoints that have
// none in flight.
func (p *pool) admits(e *endpoint) bool {
	limit := p.limit
	if e.inFlight > 0 && p.endpoints > 1 {
		limit -= limit / reserveShare
	}
	return p.allows(e.hook.Spec.Owner, limit)
}

// wait queues an endpoint that the pool does not admit. One queue is enough: its turn there comes when that pool drains.
func (p *pool) wait(e *endpoint) {
	if !e.waits {
		e.waits = true
		p.waiting = append(p.waiting, e)
	}
}

// next takes the first waiting endpoint that the pool admits, nil if there is none.
func (p *pool) next() *endpoint {
	if p.total >= p.limit {
		return nil
	}
	i := slices.IndexFunc(p.waiting, p.admits)
	if i < 0 {
		return nil
	}
	e := p.waiting[i]
	copy(p.waiting[1:], p.waiting[:i])
	p.waiting[0] = nil
	p.waiting, e.waits = p.waiting[1:], false
	return e
}

// setHost notes which host and port an endpoint is at; "" is none. d.mu is held.
func (d *Dispatcher) setHost(e *endpoint, name string) {
	if e.hostName == name {
		return
	}
	if e.host != nil {
		d.slots.endpoints--
		if e.host.endpoints--; e.host.endpoints == 0 {
			delete(d.hosts, e.hostName)
		}
	}
	if e.host, e.hostName, e.waits = d.hosts[name], name, false; name == "" {
		return
	}
	if e.host == nil {
		e.host = &pool{limit: maxPerHost}
		d.hosts[name] = e.host
	}
	e.host.endpoints++
	d.slots.endpoints++
}

// poolsOf lists the pools in which an endpoint's next request needs a slot. The last is nil unless it is failing.
func (d *Dispatcher) poolsOf(e *endpoint) [3]*pool {
	if e.breaker.lastFailed() {
		return [3]*pool{e.host, &d.slots, &d.troubled}
	}
	return [3]*pool{e.host, &d.slots}
}

// nextEndpoint takes the endpoint whose turn it is. Those that have waited for a slot come first. d.mu is held.
func (d *Dispatcher) nextEndpoint() *endpoint {
	for ; len(d.freed) > 0; d.freed = d.freed[1:] {
		if e := d.freed[0].next(); e != nil {
			return e
		}
	}
	if len(d.ready) == 0 {
		return nil
	}
	e := d.ready[0]
	d.ready[0] = nil
	d.ready, e.queued = d.ready[1:], false
	return e
}
