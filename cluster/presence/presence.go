package presence

import (
	"cmp"
	"container/heap"
	"context"
	"log/slog"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pushd/pushd/cluster"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/internode"
	"github.com/pushd/pushd/protocol/wire"
)

// Options configure a [Presence].
type Options struct {
	Cluster *cluster.Cluster
	Calls   Calls
	Log     *slog.Logger // nil discards
}

// Calls sends requests to other nodes. A [peer.Link] implements it.
type Calls interface {
	Call(ctx context.Context, nodeID string, method uint8, req []byte) ([]byte, error)
}

// Methods of [Calls], answered by [Presence.ServeCall].
const (
	MethodTally   = internode.Tally   // how many members a node has in each topic
	MethodMembers = internode.Members // a node's members of some topics
)

// Presence knows the members of topics at all nodes. DESIGN.md explains how the
// information spreads.
type Presence struct {
	cluster   *cluster.Cluster
	calls     Calls
	log       *slog.Logger
	wake      chan struct{} // capacity 1: there is something to do
	started   time.Time
	stop      context.CancelFunc
	running   context.Context
	wg        sync.WaitGroup
	asks      atomic.Uint64 // questions to other nodes
	unheard   atomic.Uint64 // those without an answer
	lingering atomic.Int64  // see LingeringBytes
	remote    atomic.Int64  // see RemoteBytes

	// turnstile is taken before mu by joins and lists. Thousands of them may wait at once,
	// while Update and Leave, which event loops call, wait for at most one.
	turnstile sync.Mutex

	mu        sync.Mutex // guards what follows
	closed    bool
	self      *replica
	replicas  map[uint64]*replica // the others, those that died not long ago too
	roster    roster
	audiences map[string]*audience
	byKey     map[uint64]*audience
	touched   map[*audience]struct{} // those with something to tell
	lingers   lingers
	spread    spread
}

// Start begins to gossip about members. A cluster can have only one Presence.
func Start(o Options) *Presence {
	p := &Presence{
		cluster: o.Cluster, calls: o.Calls, log: cmp.Or(o.Log, slog.New(slog.DiscardHandler)), wake: make(chan struct{}, 1), started: time.Now(),
		replicas: map[uint64]*replica{}, roster: roster{}, audiences: map[string]*audience{}, byKey: map[uint64]*audience{},
		touched: map[*audience]struct{}{}, spread: spread{dirty: map[uint64]tallyItem{}},
	}
	self := o.Cluster.Self()
	p.self = &replica{id: replicaID(&self), node: self.ID, name: self.Name, tally: newTally()}
	p.running, p.stop = context.WithCancel(context.Background())
	o.Cluster.Carry(p)
	p.wg.Go(p.run)
	return p
}

// Close stops without telling the others. They notice it like a node's death.
func (p *Presence) Close() {
	p.cluster.Carry(nil)
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.stop()
	p.wg.Wait()
}

// Attendance is one connection's presence in a topic.
type Attendance struct {
	presence   *Presence
	member     *localMember // nil: it only watches, or has left
	watcher    *watcher
	topic      string
	connection *connection
}

// watch returns the present members and passes later changes to tell.
func (p *Presence) watch(topic string, limit int, tell func(*wire.PresenceChange)) (*watcher, protocol.PresenceList) {
	defer p.lockInTurn()()
	w, now := &watcher{tell: tell}, time.Now()
	a := p.audience(topic, now)
	a.watch(w, now)
	p.touch(a)
	return w, a.list("", limit)
}

// Update replaces the member's info.
func (a *Attendance) Update(info []byte) {
	p := a.presence
	p.mu.Lock()
	defer p.mu.Unlock()
	if a.member == nil {
		return
	}
	a.member.presence.say(info, time.Now())
	p.changed(a.member)
}

// Leave ends the presence after grace, unless the member comes back before.
// Calling it again does nothing.
func (a *Attendance) Leave(grace time.Duration) {
	p := a.presence
	p.mu.Lock()
	defer p.mu.Unlock()
	now, m := time.Now(), a.member
	p.unwatch(a.topic, a.watcher, now)
	if a.member, a.watcher = nil, nil; m == nil {
		return
	}
	if grace <= 0 {
		p.disconnect(m, a.connection)
		return
	}
	l := &linger{at: now.Add(grace), member: m, connection: a.connection, next: m.lingering}
	m.lingering = l
	heap.Push(&p.lingers, l)
	l.bytes = lingerBytes + len(m.presence.info)
	if status := a.connection.status; status != nil {
		l.bytes += len(status.value)
	}
	l.total = &p.lingering
	l.total.Add(int64(l.bytes))
	p.signal()
}

func (p *Presence) unwatch(topic string, w *watcher, now time.Time) {
	a := p.audiences[topic]
	if a == nil || w == nil {
		return
	}
	if a.unwatch(w); len(a.watchers) == 0 {
		a.idle = now
		p.charge(a)
	}
}

// Watch passes changes of a topic to tell until stop is called, without joining
// it.
func (p *Presence) Watch(ctx context.Context, topic string, tell func(*wire.PresenceChange)) (stop func()) {
	p.settle(ctx, topic)
	w, _ := p.watch(topic, 0, tell)
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.unwatch(topic, w, time.Now())
	}
}

// List returns a page of a topic's members after an id.
func (p *Presence) List(ctx context.Context, topic, after string, limit int) protocol.PresenceList {
	p.settle(ctx, topic)
	defer p.lockInTurn()()
	return p.audience(topic, time.Now()).list(after, limit)
}

// Count returns the number of a topic's members. If only one node has members,
// gossip knows the number; otherwise the lists are compared.
func (p *Presence) Count(ctx context.Context, topic string) int {
	p.mu.Lock()
	key := topicKey(topic)
	nodes, count := 0, 0
	all := true // who counts is known by name, or can be asked
	for r := range p.alive {
		if n := r.tally.count(key); n > 0 {
			nodes, count = nodes+1, n
			all = all && r.left.IsZero()
		}
	}
	p.mu.Unlock()
	if nodes < 2 && all {
		return count
	}
	return p.List(ctx, topic, "", 0).Count
}

// Topics returns the topics with members at this node, in no order.
func (p *Presence) Topics() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Collect(maps.Keys(p.roster))
}

// LingeringBytes estimates the memory of members in their grace period, which no connection
// accounts for.
func (p *Presence) LingeringBytes() int64 { return p.lingering.Load() }

// Stats are figures of this node's.
type Stats struct {
	Topics, Members int    // with members by way of this node; members once per topic
	Followed        int    // topics whose members at all nodes are followed
	Behind          int    // nodes of which something is missing here
	Changes         uint64 // of members by way of this node, since it started
	Asked, Unheard  uint64 // questions to other nodes; those without an answer
}

// Stats counts.
func (p *Presence) Stats() Stats {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := Stats{
		Topics: len(p.roster), Followed: len(p.audiences), Changes: p.self.tally.have,
		Asked: p.asks.Load(), Unheard: p.unheard.Load(),
	}
	for _, t := range p.roster {
		s.Members += len(t.members)
	}
	for _, r := range p.replicas {
		if r.reachable() && !r.behind.IsZero() {
			s.Behind++
		}
	}
	return s
}

// RollCall returns a topic's members and how complete the list is. listed is
// true if a member that was in an earlier list and is missing now has really
// left. all is true if this holds for every member, also for one that was never
// in a list of this node.
func (p *Presence) RollCall(ctx context.Context, topic string) (list protocol.PresenceList, listed, all bool) {
	p.settle(ctx, topic)
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	a := p.audience(topic, now)
	listed = p.complete(a) && now.Sub(p.started) >= cluster.SettleAfter
	for _, r := range p.replicas {
		listed = listed && (!r.reachable() || r.heard == r.lives && r.tally.fresh == nil)
	}
	return a.list("", math.MaxInt32), listed, listed && now.Sub(a.began) >= farewellGrace
}

// connect adds a connection of a member. The caller holds mu, here and in all
// functions below.
func (p *Presence) connect(topic string, e *Entry, now time.Time) (*localMember, *connection) {
	c := p.roster.returning(topic, e.ID, e.Status)
	m, news := p.roster.connect(topic, p.self.tally.have, e.ID, e.Info, now)
	if c == nil {
		c = &connection{joined: now.UnixNano(), next: m.connections}
		m.connections = c
	}
	if e.Status != nil && !c.repeats(e) {
		c.set(e.Status, cmp.Or(e.StatusSet, now), p.statusOf(m), now)
	}
	c.resumed = now.UnixNano()
	if m.version == 0 && p.elsewhere(m.topic.key) {
		p.audience(topic, now)
	}
	if p.adopt(m) || news {
		p.changed(m)
	}
	return m, c
}

// elsewhere reports whether a topic has members at other nodes.
func (p *Presence) elsewhere(key uint64) bool {
	for r := range p.alive {
		if r != p.self && r.tally.count(key) > 0 {
			return true
		}
	}
	return false
}

// adopt copies a member's info and join time from other nodes, which may lose
// them at any time, and derives its status. It reports whether that changed anything.
func (p *Presence) adopt(m *localMember) (news bool) {
	sources := p.sourcesOf(m)
	var elsewhere memberStatus
	for i := range sources {
		if sources[i].replica != p.self.id {
			elsewhere.merge(sources[i].status)
		}
	}
	news = m.presence.adopt(sources)
	return m.restate(elsewhere) || news
}

// sourcesOf returns a member as each node knows it, if this node follows the topic.
func (p *Presence) sourcesOf(m *localMember) []presentSource {
	if a := p.audiences[m.topic.name]; a != nil {
		if at, ok := a.find(m.presence.id); ok {
			return a.members[at].sources
		}
	}
	return nil
}

func (p *Presence) disconnect(m *localMember, c *connection) {
	m.unlink(c)
	p.adopt(m)
	p.roster.disconnect(m)
	p.changed(m)
}

// changed announces a change of a member at this node.
func (p *Presence) changed(m *localMember) {
	it := p.self.tally.set(m.topic.key, uint32(len(m.topic.members)))
	p.spread.dirty[it.key] = it
	m.touched(it.version)
	if a := p.audiences[m.topic.name]; a != nil {
		if m.presence.connections > 0 {
			a.put(p.self.id, m.presence)
		} else {
			a.drop(p.self.id, m.presence.id)
		}
		p.touch(a)
	}
	p.signal()
}

// audience returns the audience of a topic, made if needed.
func (p *Presence) audience(topic string, now time.Time) *audience {
	if a := p.audiences[topic]; a != nil {
		a.idle = now
		return a
	}
	a := newAudience(topic, now, p.names)
	p.audiences[topic], p.byKey[a.key] = a, a
	if t := p.roster[topic]; t != nil {
		for _, m := range t.members {
			a.put(p.self.id, m.presence)
		}
	}
	for _, r := range p.replicas {
		p.want(r, a)
	}
	return a
}

// touch follows each change of an audience. It schedules what the watchers are to be told.
func (p *Presence) touch(a *audience) {
	p.charge(a)
	if a.schedule(time.Now()); !a.due.IsZero() {
		p.touched[a] = struct{}{}
		p.signal()
	}
}

func (p *Presence) names(replica uint64) string {
	if replica == p.self.id {
		return p.self.name
	}
	if r := p.replicas[replica]; r != nil {
		return r.name
	}
	return ""
}

// signal wakes the goroutine of run.
func (p *Presence) signal() {
	select {
	case p.wake <- struct{}{}:
	default: // it is signalled already
	}
}

// lingers is a heap of connections that may come back, the earliest deadline
// first.
type lingers []*linger

func (l lingers) Len() int           { return len(l) }
func (l lingers) Less(i, j int) bool { return l[i].at.Before(l[j].at) }
func (l lingers) Swap(i, j int)      { l[i], l[j] = l[j], l[i] }
func (l *lingers) Push(x any)        { *l = append(*l, x.(*linger)) }
func (l *lingers) Pop() any {
	last := len(*l) - 1
	x := (*l)[last]
	(*l)[last], *l = nil, (*l)[:last]
	return x
}
