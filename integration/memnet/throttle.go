package memnet

import "time"

// throttledRead is the most bytes of one connection that wait for a throttled link, so that connections take turns.
const throttledRead = 4 << 10

// throttle is the limit on what one host sends.
type throttle struct {
	bytesPerSecond int
	busyUntil      time.Time
}

// Throttle limits what a host sends to other hosts on all its connections together, until [Network.Heal]. Nothing is lost, and
// packets are not delayed.
func (n *Network) Throttle(host string, bytesPerSecond int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.throttles[host] = &throttle{bytesPerSecond: bytesPerSecond}
}

// readLimit returns how many of the wanted bytes one read may take from a sender.
func (n *Network) readLimit(from addr, wanted int) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.throttles) == 0 || n.throttles[from.host()] == nil {
		return wanted
	}
	return min(wanted, throttledRead)
}

// transmit queues bytes for their sender's link, and returns after how long they have passed it.
func (n *Network) transmit(from, to addr, bytes int) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.throttles) == 0 || from.host() == to.host() {
		return 0
	}
	t := n.throttles[from.host()]
	if t == nil {
		return 0
	}
	wait := max(0, time.Until(t.busyUntil)) + time.Duration(bytes)*time.Second/time.Duration(t.bytesPerSecond)
	t.busyUntil = time.Now().Add(wait)
	return wait
}
