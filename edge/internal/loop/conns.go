package loop

import (
	"github.com/pushd/pushd/edge/limits"
	"github.com/pushd/pushd/edge/netpoll"
)

// ID identifies a connection of a loop and is never reused. The zero ID matches none.
type ID struct {
	Slot int32
	Gen  uint32 // counts the slot's connections, from 1
}

func (d ID) key() uint64 { return uint64(d.Gen)<<32 | uint64(uint32(d.Slot)) }

// slab is memory for some connections. It is never freed, so a *Conn stays valid.
type slab [slabSize]Conn

func (s *slab) visit(f func(*Conn)) {
	for i := range s {
		if c := &s[i]; !c.Closed() {
			c.loop.Guard(c.id, func() { f(c) })
		}
	}
}

// connAt returns the connection in a slot, which may be free.
func (l *Loop) connAt(slot int32) *Conn { return &l.slabs[slot/slabSize][slot%slabSize] }

// Find returns the connection with an ID, nil if it is closed.
func (l *Loop) Find(d ID) *Conn {
	if d.Slot < 0 || int(d.Slot) >= len(l.timers.Due) {
		return nil
	}
	if c := l.connAt(d.Slot); c.id == d && !c.Closed() {
		return c
	}
	return nil
}

// Count returns the number of connections, without streams. Any goroutine may call it.
func (l *Loop) Count() int64 { return l.count.Load() }

// EachConn calls f for every connection. A panic in f closes that connection.
func (l *Loop) EachConn(f func(*Conn)) {
	for _, s := range l.slabs {
		s.visit(f)
	}
}

// Accept adds a connection to the loop. It returns nil if the poller rejects it.
func (l *Loop) Accept(in netpoll.Incoming) *Conn {
	c := l.newConn()
	c.cost = baseCost(in)
	c.Memory().AddConnection(int(c.cost))
	from, _ := in.Client.(*limits.Client)
	fd, err := l.poll.Add(in, c.id.key())
	if err != nil {
		l.group.options.Log.Error("a connection can't be served", "err", err)
		c.forget()
		l.group.options.Limiter.Gone(from)
		return nil
	}
	c.fd, c.Client = fd, from
	l.worker.Accept(c)
	return c
}

func (l *Loop) newConn() *Conn {
	if len(l.freeSlots) == 0 {
		base := int32(len(l.slabs)) * slabSize
		l.slabs = append(l.slabs, new(slab))
		l.timers.Due = append(l.timers.Due, make([]uint32, slabSize)...)
		for i := int32(slabSize - 1); i >= 0; i-- {
			l.freeSlots = append(l.freeSlots, base+i)
		}
	}
	slot := l.freeSlots[len(l.freeSlots)-1]
	l.freeSlots = l.freeSlots[:len(l.freeSlots)-1]
	c := l.connAt(slot)
	*c = Conn{loop: l, id: ID{slot, c.id.Gen + 1}, handler: lingering{conn: c}, Since: uint32(l.Now().Unix())}
	l.count.Add(1)
	return c
}

func (l *Loop) freeConn(c *Conn) {
	l.timers.Due[c.id.Slot] = 0
	l.freeSlots = append(l.freeSlots, c.id.Slot)
	if c.IsStream() {
		l.streams[c.id.Slot] = nil
	} else {
		l.count.Add(-1)
	}
}

func (l *Loop) closeAll() { l.EachConn((*Conn).Close) }

// Hold makes [Group.WaitIdle] wait until the matching call of Unhold.
func (l *Loop) Hold() { l.holds++ }

// Unhold undoes one Hold.
func (l *Loop) Unhold() {
	l.holds--
	l.signalIdle()
}

func (l *Loop) signalIdle() {
	if l.holds == 0 {
		for _, w := range l.idleWaiters {
			close(w)
		}
		l.idleWaiters = nil
	}
}
