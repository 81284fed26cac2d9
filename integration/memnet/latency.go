package memnet

import (
	"bytes"
	"net"
	"time"
)

// piecesInTransit is the window of a connection with latency, in writes.
const piecesInTransit = 1024

// SetLatency gives all connections that are opened afterwards a constant delay in each direction. Unlike with
// [Network.Degrade], a write does not wait for the earlier ones to arrive.
func (n *Network) SetLatency(oneWay time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.latency = oneWay
}

// pipe is [net.Pipe] with the network's latency.
func (n *Network) pipe() (net.Conn, net.Conn) {
	n.mu.Lock()
	latency := n.latency
	n.mu.Unlock()
	if latency == 0 {
		return net.Pipe()
	}
	one, nearOne := net.Pipe()
	other, nearOther := net.Pipe()
	go carry(nearOther, nearOne, latency)
	go carry(nearOne, nearOther, latency)
	return one, other
}

// carry copies until from ends, and then closes to.
func carry(to, from net.Conn, latency time.Duration) {
	type piece struct {
		data []byte
		due  time.Time
	}
	inTransit := make(chan piece, piecesInTransit)
	go func() {
		defer close(inTransit)
		for buffer := make([]byte, 32<<10); ; {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			inTransit <- piece{bytes.Clone(buffer[:n]), time.Now().Add(latency)}
		}
	}()
	for p := range inTransit {
		time.Sleep(time.Until(p.due))
		_, _ = to.Write(p.data) // after a failure, the other direction closes from
	}
	_ = to.Close()
}
