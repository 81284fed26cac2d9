package presence

import (
	"container/heap"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"
)

// spread tracks what the other nodes still have to be told.
type spread struct {
	dirty  map[uint64]tallyItem // what changed since the last deltas
	sent   uint64               // the version that these went up to
	flush  time.Time            // when they went
	headed uint64               // the version that the others were last reminded of
	remind time.Time            // when
	again  bool                 // that is to be said once more
	sweep  time.Time            // when all was last swept
}

// run sends and expires things when they are due.
func (p *Presence) run() {
	changed, stop := p.cluster.Watch()
	defer stop()
	timer := time.NewTimer(longestPause)
	defer timer.Stop()
	p.follow(time.Now())
	for {
		p.mu.Lock()
		s := p.step(time.Now())
		p.mu.Unlock()
		p.send(s.packets, s.to)
		for _, n := range s.notices {
			for _, w := range n.watchers {
				w.tell(n.change)
			}
		}
		timer.Reset(s.pause)
		select {
		case <-p.running.Done():
			return
		case <-changed:
			p.follow(time.Now())
		case <-p.wake:
		case <-timer.C:
		}
	}
}

// steps is what a step decided to do outside the lock.
type steps struct {
	packets [][]byte
	to      []memberlist.Address
	notices []notice
	pause   time.Duration // until the next step at the latest
}

// step does what is due and returns the rest to do without the lock.
func (p *Presence) step(now time.Time) (s steps) {
	s.pause = longestPause
	p.expire(now, &s)
	p.tellWatchers(now, &s)
	p.tellNodes(now, &s)
	p.askNodes(now, &s)
	if len(s.packets) > 0 {
		s.to = p.others()
	}
	if now.Sub(p.spread.sweep) >= sweepEvery {
		p.spread.sweep = now
		p.sweep(now)
	}
	return s
}

// by makes sure that the next step runs at a time or earlier.
func (s *steps) by(at, now time.Time) { s.pause = max(min(s.pause, at.Sub(now)), 0) }

// expire removes connections that did not come back.
func (p *Presence) expire(now time.Time, s *steps) {
	for len(p.lingers) > 0 {
		l := p.lingers[0]
		if l.at.After(now) {
			s.by(l.at, now)
			return
		}
		heap.Pop(&p.lingers)
		if !l.over {
			l.end()
			p.disconnect(l.member, l.connection)
		}
	}
}

func (p *Presence) tellWatchers(now time.Time, s *steps) {
	for a := range p.touched {
		s.notices = append(s.notices, a.notices(now)...)
		if a.due.IsZero() {
			delete(p.touched, a)
		} else {
			s.by(a.due, now)
		}
	}
}

// tellNodes sends deltas, at once if the last ones are old. It also repeats the
// newest version, because the last delta may have been lost.
func (p *Presence) tellNodes(now time.Time, s *steps) {
	sp, head := &p.spread, p.self.tally.have
	if next := sp.flush.Add(deltaPause(len(p.replicas))); len(sp.dirty) > 0 && next.After(now) {
		s.by(next, now)
	} else if len(sp.dirty) > 0 {
		s.packets = p.deltas()
		sp.flush, sp.sent = now, head
	}
	if sp.headed == head && !sp.again {
		return
	}
	next := sp.remind
	if f := sp.flush; f.After(next) && sp.headed != head {
		next = f
	}
	if next = next.Add(headEvery); next.After(now) {
		s.by(next, now)
		return
	}
	sp.again = sp.headed != head
	sp.headed, sp.remind = head, now
	s.packets = append(s.packets, appendHead(nil, p.self.id, head))
}

// deltaPause returns how long a node collects changes. Each packet goes to
// every other node, so small clusters can be faster.
func deltaPause(others int) time.Duration {
	return min(max(time.Duration(others)*deltaPerNode, minDelta), maxDelta)
}

// deltas returns packets with all new changes. If there are too many, it sends
// only the newest version, and the others fetch the changes over TCP.
func (p *Presence) deltas() (packets [][]byte) {
	items := slices.Collect(maps.Values(p.spread.dirty))
	clear(p.spread.dirty)
	if len(items) > maxDeltaItems*maxDeltas {
		return [][]byte{appendHead(nil, p.self.id, p.self.tally.have)}
	}
	for _, d := range cutDeltas(p.spread.sent, p.self.tally.have, items, maxDeltaItems) {
		d.replica = p.self.id
		packets = append(packets, appendDelta(nil, &d))
	}
	return packets
}

// send sends packets to nodes. Some may get lost.
func (p *Presence) send(packets [][]byte, to []memberlist.Address) {
	for _, a := range to {
		for _, b := range packets {
			if err := p.cluster.Send(a, b); err != nil {
				p.log.Debug("presence was not sent", "node", a.Name, "err", err)
				break
			}
		}
	}
}

// others returns the living nodes. memberlist's own list changes while it is
// read.
func (p *Presence) others() (to []memberlist.Address) {
	for _, r := range p.replicas {
		if r.reachable() {
			to = append(to, memberlist.Address{Addr: r.addr, Name: r.node})
		}
	}
	return to
}

// sweep removes what is no longer needed.
func (p *Presence) sweep(now time.Time) {
	p.self.tally.sweep(now)
	for id, r := range p.replicas {
		r.tally.sweep(now)
		if stopped := !r.left.IsZero(); !r.down.IsZero() && (stopped || now.Sub(r.down) > keepDown) {
			delete(p.replicas, id)
		}
	}
	for topic, a := range p.audiences {
		if len(a.watchers) > 0 || now.Sub(a.idle) < keepAudience {
			continue
		}
		p.remote.Add(-a.charged)
		delete(p.audiences, topic)
		delete(p.touched, a)
		if p.byKey[a.key] == a {
			delete(p.byKey, a.key)
		}
		for _, r := range p.replicas {
			delete(r.wanted, a)
		}
	}
}

// settle waits until everything that other nodes have announced about topics is
// here, at most a second in all.
func (p *Presence) settle(ctx context.Context, topics ...string) {
	ctx, cancel := context.WithTimeout(ctx, settleWithin)
	defer cancel()
	unlock := p.lockInTurn()
	for _, topic := range topics {
		p.audience(topic, time.Now()) // asked for together
	}
	unlock()
	for _, topic := range topics {
		p.await(ctx, topic)
	}
}

func (p *Presence) await(ctx context.Context, topic string) {
	for {
		unlock := p.lockInTurn()
		a := p.audience(topic, time.Now())
		done := p.complete(a)
		if !done && a.moved == nil {
			a.moved = make(chan struct{})
		}
		moved := a.moved
		unlock()
		if done {
			return
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return
		}
	}
}
