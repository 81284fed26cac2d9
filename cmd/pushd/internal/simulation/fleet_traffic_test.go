package simulation

import (
	"context"
	"encoding/binary"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// usage is what a node has asked of others.
type usage struct {
	calls map[uint8]int  // by method
	dials map[string]int // by host, for gossip and the peer link
}

func sumOf[K comparable](counts map[K]int) (sum int) {
	for _, n := range counts {
		sum += n
	}
	return sum
}

// traffic counts the calls and dials of the nodes of a simulation, on its network.
type traffic struct {
	mu     sync.Mutex
	byNode map[string]usage // by name; nil while nothing is measured
}

// during returns what each node asks while f runs.
func (t *traffic) during(f func()) (byNode map[string]usage) {
	set := func(to map[string]usage) {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.byNode = to
	}
	byNode = map[string]usage{}
	set(byNode)
	defer set(nil)
	f()
	return byNode
}

func (t *traffic) note(node string, count func(usage)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byNode == nil {
		return
	}
	if _, ok := t.byNode[node]; !ok {
		t.byNode[node] = usage{map[uint8]int{}, map[string]int{}}
	}
	count(t.byNode[node])
}

// tap makes a node's network count.
func (t *traffic) tap(cfg *Config) {
	node, dial := cfg.NodeName, cfg.Machine.Dial
	dialled := func(addr string) {
		host, _, _ := net.SplitHostPort(addr)
		t.note(node, func(u usage) { u.dials[host]++ })
	}
	called := func(method uint8) { t.note(node, func(u usage) { u.calls[method]++ }) }
	cfg.Machine.Transport = tappedGossip{cfg.Machine.Transport, dialled}
	cfg.Machine.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		dialled(addr)
		conn, err := dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		return &tappedLink{Conn: conn, called: called}, nil
	}
}

type tappedGossip struct {
	memberlist.Transport
	dialled func(addr string)
}

func (g tappedGossip) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	g.dialled(addr)
	return g.Transport.DialTimeout(addr, timeout)
}

// tappedLink is the dialling end of a peer connection without TLS.
type tappedLink struct {
	net.Conn
	called func(method uint8)
	kind   byte   // from the hello, which is the first write
	rest   []byte // an incomplete frame
}

func (c *tappedLink) Write(b []byte) (int, error) {
	const kindAt, kindCall, lengthBytes, methodAt = 6, 2, 4, 12
	switch c.kind {
	case 0:
		c.kind = b[kindAt]
	case kindCall:
		for c.rest = append(c.rest, b...); len(c.rest) > methodAt; {
			size := lengthBytes + int(binary.LittleEndian.Uint32(c.rest))
			if size > len(c.rest) {
				break
			}
			c.called(c.rest[methodAt])
			c.rest = c.rest[size:]
		}
	}
	return c.Conn.Write(b)
}
