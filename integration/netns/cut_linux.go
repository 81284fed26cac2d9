package netns

// Cut pulls a host's plug at the switch of peers: it reaches no other host, and
// none reaches it.
func (n *Net) Cut(h *Host) {
	n.t.Helper()
	n.must(setUp(h.port, false))
}

// CutOneWay loses all that one host sends to another, silently. What the other
// one sends still arrives.
func (n *Net) CutOneWay(from, to *Host) {
	n.t.Helper()
	n.must(from.in(func() error { return setNeighbour(from.end, to.Peer, true) }))
	n.lost[[2]*Host{from, to}] = true
}

// Mute loses all that a host sends to any other; it still hears them.
func (n *Net) Mute(h *Host) {
	n.t.Helper()
	for _, other := range n.hosts {
		if other != h {
			n.CutOneWay(h, other)
		}
	}
}

// Deafen loses all that others send to a host; they still hear it.
func (n *Net) Deafen(h *Host) {
	n.t.Helper()
	for _, other := range n.hosts {
		if other != h {
			n.CutOneWay(other, h)
		}
	}
}

// Throttle limits what a host sends to the others, as this command does:
//
//	tc qdisc add dev peers root tbf rate RATE burst 16k latency 100ms
func (n *Net) Throttle(h *Host, bitsPerSecond int) {
	n.t.Helper()
	const burstBytes = 16 << 10
	bytesPerSecond := bitsPerSecond / 8
	n.must(h.in(func() error { return addTokenBucket(h.end, bytesPerSecond, burstBytes, burstBytes+bytesPerSecond/10) }))
	n.throttled = append(n.throttled, h)
}

// Heal undoes every cut and every limit.
func (n *Net) Heal() {
	n.t.Helper()
	for _, h := range n.hosts {
		n.must(setUp(h.port, true))
	}
	for pair := range n.lost {
		n.must(pair[0].in(func() error { return setNeighbour(pair[0].end, pair[1].Peer, false) }))
	}
	clear(n.lost)
	for _, h := range n.throttled {
		n.must(h.in(func() error { return removeTokenBucket(h.end) }))
	}
	n.throttled = nil
}
