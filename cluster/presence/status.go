package presence

import (
	"bytes"
	"time"
)

// A member's status is the one that its remaining connections have set most recently. A
// connection that joins without one inherits the member's, so that the status survives a
// reconnect, until another connection sets a newer one.

// memberStatus is what a client says about its member. It has its own timestamp, so that
// concurrent changes of info and status on different nodes both survive.
type memberStatus struct {
	value []byte
	at    int64 // nanoseconds since 1970; 0: never set; see also inherited
}

// inheritedBelow separates the two units of memberStatus.at.
const inheritedBelow = 1e17

// statusJitter allows for a request's latency, by which a time that is derived from an age is too late.
const statusJitter = 250 * time.Millisecond

// inherited returns the status with its time in microseconds. Any status that a remaining
// connection has set itself then outranks it, also on nodes that only compare times.
func (s memberStatus) inherited() memberStatus { return memberStatus{s.value, s.setAt() / 1000} }

// setAt returns when a client set the status, in nanoseconds since 1970.
func (s memberStatus) setAt() int64 {
	if s.at < inheritedBelow {
		return s.at * 1000
	}
	return s.at
}

// connection is what one connection, which may linger, contributes to its member's status.
type connection struct {
	status  *memberStatus // its own or an inherited one; nil: none
	joined  int64         // nanoseconds since 1970
	resumed int64         // the same for its latest join, such as a poll
	next    *connection   // of the same member
}

func (c *connection) hasOwn() bool { return c.status != nil && c.status.at >= inheritedBelow }

// says reports whether the connection has set this JSON.
func (c *connection) says(value []byte) bool {
	return c.hasOwn() && (bytes.Equal(value, c.status.value) || c.status.value == nil && string(value) == "null")
}

// repeats reports whether a join only repeats the connection's status, which then keeps its time. The client may
// instead have set the same value again since its previous join.
func (c *connection) repeats(e *Entry) bool {
	if !c.says(e.Status) {
		return false
	}
	return e.StatusSet.IsZero() || e.StatusSet.UnixNano() <= max(c.resumed, c.status.at+int64(statusJitter))
}

// set applies the JSON that a client has set at a time. One that was set just now outranks the member's
// status even if the clocks disagree.
func (c *connection) set(value []byte, at time.Time, current memberStatus, now time.Time) {
	if string(value) == "null" {
		value = nil
	}
	c.status = &memberStatus{value, max(at.UnixNano(), inheritedBelow)}
	if current.at >= now.UnixNano() && now.Sub(at) < statusJitter {
		c.status.at = current.at + 1
	}
}

// merge takes the other status if it is newer. All nodes break a tie in the same way.
func (s *memberStatus) merge(other memberStatus) bool {
	newer := other.at > s.at || other.at == s.at && bytes.Compare(other.value, s.value) > 0
	if newer {
		*s = other
	}
	return newer
}

// status returns the member's newest status.
func (p *present) status() []byte {
	var newest memberStatus
	for i := range p.sources {
		newest.merge(p.sources[i].status)
	}
	return newest.value
}

// restate derives the status that this node reports for a member from its connections and, for
// inheriting, from the member's status at other nodes. It reports whether that has changed.
func (m *localMember) restate(elsewhere memberStatus) (news bool) {
	newest := m.newestStatus()
	var status memberStatus
	if newest.merge(elsewhere); newest.at != 0 {
		inherited := newest.inherited()
		for c := m.connections; c != nil; c = c.next {
			switch {
			case c.hasOwn():
			case newest.setAt() <= c.joined:
				c.status = &inherited
			default:
				c.status = nil
			}
		}
		status = m.newestStatus()
	}
	news = status.at != m.presence.status.at
	m.presence.status = status
	return news
}

func (m *localMember) newestStatus() (newest memberStatus) {
	for c := m.connections; c != nil; c = c.next {
		if c.status != nil {
			newest.merge(*c.status)
		}
	}
	return newest
}

func (m *localMember) unlink(c *connection) {
	at := &m.connections
	for *at != c {
		at = &(*at).next
	}
	*at = c.next
}

// SetStatus replaces the member's status for as long as the connection remains. JSON null clears it.
func (a *Attendance) SetStatus(status []byte) {
	p := a.presence
	p.mu.Lock()
	defer p.mu.Unlock()
	if a.member == nil || status == nil {
		return
	}
	if current := p.statusOf(a.member); !a.connection.says(status) || current.at != a.connection.status.at {
		now := time.Now()
		a.connection.set(status, now, current, now)
		if p.adopt(a.member) {
			p.changed(a.member)
		}
	}
}

// statusOf returns a member's status as far as this node knows it. The caller holds mu.
func (p *Presence) statusOf(m *localMember) memberStatus {
	status := m.presence.status
	for _, s := range p.sourcesOf(m) {
		status.merge(s.status)
	}
	return status
}
