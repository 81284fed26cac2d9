package presence

import (
	"slices"
	"strings"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// audience holds all members of one topic that this node's clients ask about,
// from all nodes. It reads no clock.
type audience struct {
	topic    string
	key      uint64
	names    func(replica uint64) string // of the replicas' nodes
	members  []*present                  // in order of id
	sources  map[uint64]*membersView
	charged  int64 // see [Presence.charge]
	watchers []*watcher
	began    time.Time     // when it was made
	idle     time.Time     // since when there are no watchers
	moved    chan struct{} // not nil: somebody waits for the sources to catch up

	pending  []*happening // what the watchers are to be told, in order
	byID     map[string]*happening
	late     []lateWatcher // arrived while changes were pending
	stale    []*watcher    // get the first page after the current batch
	batch    uint64        // number of the last batch that was closed
	closed   []*batch
	due      time.Time // when pending is to be told; zero: nothing is
	tokens   float64   // batches that may be told at once
	refilled time.Time
}

// present is a member, as each of its nodes knows it.
type present struct {
	id      string
	sources []presentSource
}

type presentSource struct {
	replica uint64
	memberSource
}

// membersView says how much of one node's member list is here.
type membersView struct {
	bytes   int64 // of those members
	have    uint64
	started uint64              // 0: no fetch of all members is under way
	seen    map[string]struct{} // by that fetch
}

// watcher gets changes in batches.
type watcher struct {
	after uint64
	at    int // among the audience's
	tell  func(*wire.PresenceChange)
}

// happening is a member in the current batch, as it was before the change.
type happening struct {
	id       string
	index    int // in pending
	previous int // index of the member's previous happening; -1: none
	was      bool
	before   protocol.Member
}

// batch is a numbered set of changes to tell.
type batch struct {
	number uint64
	change *wire.PresenceChange
	only   []*watcher // nil: all that arrived before the batch began
}

// lateWatcher is a watcher whose first list includes the pending changes before an index.
type lateWatcher struct {
	*watcher
	from int
}

func newAudience(topic string, now time.Time, names func(replica uint64) string) *audience {
	return &audience{topic: topic, key: topicKey(topic), names: names, began: now, idle: now, tokens: presenceBurst, refilled: now}
}

func (a *audience) find(id string) (int, bool) {
	return slices.BinarySearchFunc(a.members, id, func(p *present, id string) int { return strings.Compare(p.id, id) })
}

// put records how a node knows a member.
func (a *audience) put(replica uint64, m memberSource) {
	a.count(replica, &m, 1)
	at, ok := a.find(m.id)
	if !ok {
		a.happens(m.id, nil)
		a.members = slices.Insert(a.members, at, &present{m.id, []presentSource{{replica, m}}})
		return
	}
	p := a.members[at]
	for i := range p.sources {
		if s := &p.sources[i]; s.replica == replica {
			if m.infoAt != s.infoAt || m.status.at != s.status.at {
				a.happens(m.id, p)
			}
			a.count(replica, &s.memberSource, -1)
			s.memberSource = m
			return
		}
	}
	if m.infoAt > 0 || m.status.at > 0 {
		a.happens(m.id, p)
	}
	p.sources = append(p.sources, presentSource{replica, m})
}

// drop records that a node no longer has a member.
func (a *audience) drop(replica uint64, id string) {
	at, ok := a.find(id)
	if !ok {
		return
	}
	p := a.members[at]
	i := slices.IndexFunc(p.sources, func(s presentSource) bool { return s.replica == replica })
	if i < 0 {
		return
	}
	a.count(replica, &p.sources[i].memberSource, -1)
	if len(p.sources) == 1 {
		a.happens(id, p)
		a.members = slices.Delete(a.members, at, at+1)
		return
	}
	if p.sources[i].infoAt > 0 || p.sources[i].status.at > 0 {
		a.happens(id, p)
	}
	p.sources = slices.Delete(p.sources, i, i+1)
}

// dropAll removes a node's members except those in keep.
func (a *audience) dropAll(replica uint64, keep map[string]struct{}) {
	var gone []string
	for _, p := range a.members {
		if _, kept := keep[p.id]; !kept && slices.ContainsFunc(p.sources, func(s presentSource) bool { return s.replica == replica }) {
			gone = append(gone, p.id)
		}
	}
	for _, id := range gone {
		a.drop(replica, id)
	}
}

// take applies a page of a node's members.
func (a *audience) take(replica uint64, page *membersPage) {
	v := a.sources[replica]
	if v == nil {
		if a.sources == nil {
			a.sources = map[uint64]*membersView{}
		}
		v = &membersView{}
		a.sources[replica] = v
	}
	if page.restart {
		v.seen, v.started = map[string]struct{}{}, max(page.head, 1)
	} else if page.to < v.have {
		return // it was made before what is here
	}
	for i := range page.items {
		it := &page.items[i]
		if it.gone {
			a.drop(replica, it.id)
			delete(v.seen, it.id)
			continue
		}
		a.put(replica, it.memberSource)
		if v.seen != nil {
			v.seen[it.id] = struct{}{}
		}
	}
	if v.have = page.to; !page.more && v.seen != nil {
		a.dropAll(replica, v.seen)
		v.seen, v.started = nil, 0
	}
}

// pull returns what to ask a node next.
func (a *audience) pull(replica uint64) membersPull {
	v := a.sources[replica]
	if v == nil {
		return membersPull{topic: a.topic}
	}
	return membersPull{a.topic, v.have, v.started}
}

// forget removes the members of a node that died or has none.
func (a *audience) forget(replica uint64) {
	if a.sources[replica] != nil {
		delete(a.sources, replica)
		a.dropAll(replica, nil)
	}
}

// info returns the member's newest info. Of two with the same time, all nodes
// choose the same.
func (p *present) info() []byte {
	newest := &p.sources[0]
	for i := range p.sources {
		if s := &p.sources[i]; s.infoAt > newest.infoAt || s.infoAt == newest.infoAt && s.replica > newest.replica {
			newest = s
		}
	}
	return newest.info
}

// describe returns a member as clients see it.
func (a *audience) describe(p *present) protocol.Member {
	m := protocol.Member{ID: p.id, Info: p.info(), Status: p.status(), Nodes: make([]string, 0, len(p.sources))}
	since := p.sources[0].since
	for i := range p.sources {
		s := &p.sources[i]
		m.Connections += s.connections
		m.Nodes = append(m.Nodes, a.names(s.replica))
		since = min(since, s.since)
	}
	slices.Sort(m.Nodes)
	m.Since = time.Unix(0, since).UTC()
	return m
}

// list returns a page of the members after an id.
func (a *audience) list(after string, limit int) protocol.PresenceList {
	at, found := a.find(after)
	if found {
		at++
	}
	end := min(at+limit, len(a.members))
	out := protocol.PresenceList{Topic: a.topic, Count: len(a.members), Members: make([]protocol.Member, 0, end-at)}
	for _, p := range a.members[at:end] {
		out.Members = append(out.Members, a.describe(p))
	}
	if at < end && end < len(a.members) {
		out.Next = a.members[end-1].id
	}
	return out
}
