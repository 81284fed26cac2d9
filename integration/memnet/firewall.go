package memnet

// route leads from a host to a port of another.
type route struct {
	from string
	to   addr
}

// BlockStreams drops what a host sends to an address on connections, until [Network.Heal]. Its dials hang, and the
// connections that it has made fall silent. Those that the other host makes still work.
func (n *Network) BlockStreams(fromHost, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.noStreams[route{fromHost, addr(to)}] = true
}

// BlockPackets drops the packets to an address, until [Network.Heal].
func (n *Network) BlockPackets(to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.noPackets[to] = true
}

// filtered reports whether a connection is blocked, whichever end has made it. n.mu is held.
func (n *Network) filtered(a, b addr) bool {
	return len(n.noStreams) > 0 && (n.noStreams[route{a.host(), b}] || n.noStreams[route{b.host(), a}])
}
