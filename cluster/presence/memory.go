package presence

// RemoteBytes estimates the memory of the members of other nodes that this node holds for its own members and
// watchers. A topic that was only listed does not count: it is dropped within seconds, and a request must not be able
// to lock out subscribers.
func (p *Presence) RemoteBytes() int64 { return p.remote.Load() }

// charge updates an audience's part of RemoteBytes. The caller holds mu.
func (p *Presence) charge(a *audience) {
	var bytes int64
	if t := p.roster[a.topic]; len(a.watchers) > 0 || t != nil && len(t.members) > 0 {
		for _, v := range a.sources {
			bytes += viewBytes + v.bytes
		}
	}
	p.remote.Add(bytes - a.charged)
	a.charged = bytes
}

// count adds the memory of a member to its node's view, or subtracts it if sign is -1. This node has no view, because
// connections account for its members.
func (a *audience) count(replica uint64, m *memberSource, sign int) {
	if v := a.sources[replica]; v != nil {
		v.bytes += int64(sign * (presentBytes + len(m.id) + len(m.info) + len(m.status.value)))
	}
}
