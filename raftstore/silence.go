package raftstore

import "time"

// heardFrom returns when a node last sent anything over any connection. A node that leads
// several groups sends something several times within one HeartbeatTimeout.
func (m *mux) heardFrom(node string) *instant {
	at, _ := m.heard.LoadOrStore(node, new(instant))
	return at.(*instant)
}

// Silence returns for how long a node has sent nothing. known is false if it never sent anything.
func (s *Store) Silence(node string) (d time.Duration, known bool) {
	d = s.mux.heardFrom(node).age()
	return d, d != noAge
}

// Leads reports whether a node leads a group in which this node could become the leader.
func (s *Store) Leads(node string) bool { return s.mux.leads(node) }

// ReplaceLeader makes the groups that a node leads elect another leader at once, instead of after HeartbeatTimeout. The
// caller must know that the node hangs, or that the other nodes can't reach it, either: this also replaces a leader
// that works.
func (s *Store) ReplaceLeader(node string) { s.mux.replaceLeaders(node) }

// ChallengeLeader is ReplaceLeader for a node that may go on leading. It spares the groups in which this node cannot reach a
// quorum, where an election would only interrupt that leader. Repeated calls back off in each group where this node
// loses. It reports whether this node stands in any group.
func (s *Store) ChallengeLeader(node string) bool { return s.mux.challengeLeaders(node) }
