package presence

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// roster holds the members connected to this node, by topic. It reads no clock.
type roster map[string]*localTopic

// localTopic is a topic with members at this node. Both lists are in order of
// version, so recent changes are at their ends. Most topics have few members,
// so there is no map.
type localTopic struct {
	name    string
	key     uint64
	members []*localMember // in order of id
	here    memberList
	left    memberList // the newest of those that are gone
	floor   uint64     // those that left up to this version are forgotten
}

// localMember is a member connected to this node.
type localMember struct {
	topic       *localTopic
	presence    memberSource
	connections *connection // a linked list; those that linger, too
	lingering   *linger     // a linked list, newest first
	version     uint64
	prev, next  *localMember // in the list that it is in
}

// memberSource is a member as one node knows it.
type memberSource struct {
	id          string
	info        []byte
	infoAt      int64 // when that was said, in nanoseconds since 1970; the newest counts
	since       int64 // nanoseconds since 1970
	connections int   // those that linger, too
	status      memberStatus
}

// say replaces the member's info. The new one wins even if the clocks disagree.
func (m *memberSource) say(info []byte, now time.Time) {
	m.info, m.infoAt = info, max(now.UnixNano(), m.infoAt+1)
}

// adopt takes the newest info and the earliest join time from other nodes. It
// reports whether that changed anything.
func (m *memberSource) adopt(others []presentSource) (news bool) {
	for i := range others {
		s := &others[i]
		if s.since < m.since {
			m.since, news = s.since, true
		}
		if s.infoAt > m.infoAt {
			m.info, m.infoAt, news = s.info, s.infoAt, true
		}
	}
	return news
}

// linger is a connection that may come back.
type linger struct {
	at         time.Time // when it is given up
	member     *localMember
	connection *connection
	next       *linger // of the same member
	over       bool    // it came back
	bytes      int
	total      *atomic.Int64 // has the bytes until it is over
}

func (l *linger) unlink() {
	at := &l.member.lingering
	for *at != l {
		at = &(*at).next
	}
	*at = l.next
}

func (l *linger) end() {
	l.unlink()
	l.over = true
	l.total.Add(-int64(l.bytes))
}

// returning finds the lingering connection that a new one replaces, and moves it to the front of
// its list. It prefers one with the same status, because polling tabs return in any order.
func (r roster) returning(topic, id string, status []byte) *connection {
	t := r[topic]
	if t == nil {
		return nil
	}
	at, ok := t.find(id)
	if !ok || t.members[at].lingering == nil {
		return nil
	}
	m := t.members[at]
	for l := m.lingering; l != nil; l = l.next {
		if l.connection.says(status) {
			l.unlink()
			l.next, m.lingering = m.lingering, l
			break
		}
	}
	return m.lingering.connection
}

// connect adds a connection to a member, or takes back one that may come back.
// head is the node's newest version. It reports no news if a polling member
// returns unchanged.
func (r roster) connect(topic string, head uint64, id string, info []byte, now time.Time) (m *localMember, news bool) {
	t := r[topic]
	if t == nil {
		t = &localTopic{name: topic, key: topicKey(topic), floor: head}
		r[topic] = t
	}
	at, ok := t.find(id)
	if !ok {
		t.members = slices.Insert(t.members, at, &localMember{topic: t, presence: memberSource{id: id, since: now.UnixNano()}})
		t.here.push(t.members[at])
	}
	m = t.members[at]
	if info != nil && !bytes.Equal(info, m.presence.info) {
		m.presence.say(info, now)
		news = true
	}
	if m.lingering != nil {
		m.lingering.end()
		return m, news
	}
	m.presence.connections++
	return m, true
}

// disconnect removes one of the member's connections, and the member with the
// last one.
func (r roster) disconnect(m *localMember) {
	m.presence.connections--
	if m.presence.connections > 0 {
		return
	}
	t := m.topic
	at, _ := t.find(m.presence.id)
	t.members = slices.Delete(t.members, at, at+1)
	if len(t.members) == 0 {
		delete(r, t.name)
		return
	}
	t.here.remove(m)
	t.left.push(m)
	for t.left.n > max(minLeft, len(t.members)) {
		t.floor = t.left.first.version
		t.left.remove(t.left.first)
	}
}

func (t *localTopic) find(id string) (int, bool) {
	return slices.BinarySearchFunc(t.members, id, func(m *localMember, id string) int { return strings.Compare(m.presence.id, id) })
}

// touched gives a changed member its new version. A topic without members is
// removed, together with the list of those that left.
func (m *localMember) touched(version uint64) {
	m.version = version
	if m.presence.connections > 0 {
		m.topic.here.remove(m)
		m.topic.here.push(m)
	}
}

// memberList is a list of members, the latest change last.
type memberList struct {
	first, last *localMember
	n           int
}

func (l *memberList) push(m *localMember) {
	m.prev, m.next = l.last, nil
	if l.last == nil {
		l.first = m
	} else {
		l.last.next = m
	}
	l.last = m
	l.n++
}

func (l *memberList) remove(m *localMember) {
	if m.prev == nil {
		l.first = m.next
	} else {
		m.prev.next = m.next
	}
	if m.next == nil {
		l.last = m.prev
	} else {
		m.next.prev = m.prev
	}
	m.prev, m.next = nil, nil
	l.n--
}

// membersPull asks for the members that changed after a version. started is the
// version at which a fetch of all members began, 0 if none is under way.
type membersPull struct {
	topic          string
	since, started uint64
}

// membersPage is the answer. restart says that some departures since then are
// forgotten, so the page begins a list of all members.
type membersPage struct {
	to      uint64 // all changes up to here are in
	head    uint64 // of the node
	restart bool
	more    bool
	items   []memberItem
}

type memberItem struct {
	memberSource
	version uint64
	gone    bool
}

// page answers a pull with items of about budget bytes. head is the node's
// newest version.
func (r roster) page(p membersPull, head uint64, budget int) membersPage {
	page := membersPage{to: head, head: head}
	t := r[p.topic]
	if t == nil {
		page.restart = true
		return page
	}
	remembered := t.floor <= p.since || p.started > 0 && t.floor <= p.started
	if p.since == 0 || !remembered {
		page.restart, p.since = true, 0
	}
	page.items = appendSince(nil, &t.here, p.since, false)
	if !page.restart {
		page.items = appendSince(page.items, &t.left, p.since, true)
	}
	slices.SortFunc(page.items, func(a, b memberItem) int { return cmp.Compare(a.version, b.version) })
	for i := range page.items {
		if budget -= len(page.items[i].id) + len(page.items[i].info) + len(page.items[i].status.value) + memberItemBytes; budget < 0 && i > 0 {
			page.items, page.more, page.to = page.items[:i], true, page.items[i-1].version
			break
		}
	}
	return page
}

func appendSince(dst []memberItem, l *memberList, since uint64, gone bool) []memberItem {
	for m := l.last; m != nil && m.version > since; m = m.prev {
		dst = append(dst, memberItem{m.presence, m.version, gone})
	}
	return dst
}
