package raftstore

import (
	"maps"
	"time"
)

// keepLink is for how long a link without a connection is kept after its last use.
const keepLink = 30 * time.Second

// forgetLinks drops the links to nodes that are gone, until the mux is closed.
func (m *mux) forgetLinks() {
	tick := time.NewTicker(keepLink)
	defer tick.Stop()
	for {
		select {
		case <-m.ctx.Done():
			return
		case <-tick.C:
		}
		m.mu.Lock()
		unconnected := maps.Clone(m.links) // a link's lock is taken before that of the mux
		m.mu.Unlock()
		maps.DeleteFunc(unconnected, func(_ linkKey, l *link) bool { return l.connected() != nil })
		m.mu.Lock()
		maps.DeleteFunc(m.links, func(key linkKey, l *link) bool { return unconnected[key] == l && l.used.age() > keepLink })
		m.mu.Unlock()
	}
}
