package limits

import (
	"cmp"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/pushd/pushd/protocol"
)

// Conns counts client connections, in total and by address.
type Conns struct {
	Max, MaxPerAddress int            // connections; 0: any number
	MaxRefused         int            // refused connections that stay open for a response; 0 means 320
	Logins             bool           // addresses are needed to count failed logins
	Proxies            []netip.Prefix // trusted proxies
	Reached            *Reached
	Count              atomic.Int64
	refusing           atomic.Int64 // refused connections that are still open, to tell their clients why

	mu        sync.Mutex         // guards byAddress
	byAddress map[netip.Addr]int // number of connections
}

// Client is what limits and logs need to know of a connection's client. It may be nil:
// they need nothing.
type Client struct {
	Addr      net.Addr   // the client's address from a proxy; nil: the socket's other end
	Key       netip.Addr // the address that limits count it by, see key; the zero address: none
	ViaProxy  bool       // it comes by a trusted HTTP proxy, so each request may have another client
	readerKey netip.Addr // with ViaProxy: the key of the present reader
	Remote    bool       // a PROXY header has named an address beyond loopback
	Stream    bool       // it is an HTTP/2 stream, whose connection is counted already
	HTTP2     bool       // it has negotiated HTTP/2 in its TLS handshake
	Exceeded  Bound      // the limit because of which it is refused; it is not counted
}

// Refused returns the limit because of which the connection is refused, or [None].
func (o *Client) Refused() Bound {
	if o == nil {
		return None
	}
	return o.Exceeded
}

// IsRemote reports whether a PROXY header has named an address beyond loopback.
func (o *Client) IsRemote() bool { return o != nil && o.Remote }

// Address returns the client's address.
func (o *Client) Address(c net.Conn) net.Addr {
	if o != nil && o.Addr != nil {
		return o.Addr
	}
	return c.RemoteAddr()
}

// key returns the address by which limits count a client: its own, or for IPv6 its /64
// network.
func key(a netip.Addr) netip.Addr {
	if a = a.Unmap().WithZone(""); a.Is6() {
		p, _ := a.Prefix(64) // fails only for addresses with a zone
		return p.Addr()
	}
	return a
}

// AddrOf returns the IP address of a, the zero address if it has none.
func AddrOf(a net.Addr) netip.Addr {
	if t, ok := a.(*net.TCPAddr); ok {
		return t.AddrPort().Addr().Unmap()
	}
	return netip.Addr{}
}

// NewClient returns what limits and logs need to know of a client. told is its address
// from a PROXY header, if there was one.
func (g *Conns) NewClient(peer netip.Addr, told netip.AddrPort) *Client {
	counts := g.MaxPerAddress > 0 || g.Logins
	switch {
	case told.IsValid():
		o := &Client{Addr: net.TCPAddrFromAddrPort(told), Remote: !told.Addr().IsLoopback()}
		if counts {
			o.Key = key(told.Addr())
		}
		return o
	case !counts:
		return nil
	case g.IsTrustedProxy(peer):
		return &Client{ViaProxy: true}
	}
	return &Client{Key: key(peer)}
}

// IsTrustedProxy reports whether the node believes what this address says about its
// clients. Connections by a Unix socket have no address. They are trusted, because the
// socket's file permissions have let them in.
func (g *Conns) IsTrustedProxy(a netip.Addr) bool {
	return !a.IsValid() || slices.ContainsFunc(g.Proxies, func(p netip.Prefix) bool { return p.Contains(a.Unmap()) })
}

// Acquire counts a connection, or returns the limit that it exceeds.
func (g *Conns) Acquire(o *Client) Bound {
	if n := g.Count.Add(1); g.Max > 0 && n > int64(g.Max) {
		g.Count.Add(-1)
		g.Reached.Add(Connections)
		return Connections
	}
	if o != nil && !g.enterAt(o.Key) {
		g.Count.Add(-1)
		g.Reached.Add(PerAddress)
		return PerAddress
	}
	return None
}

func (g *Conns) enterAt(a netip.Addr) bool {
	if !a.IsValid() || g.MaxPerAddress == 0 {
		return true
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.byAddress[a] >= g.MaxPerAddress {
		return false
	}
	if g.byAddress == nil {
		g.byAddress = map[netip.Addr]int{}
	}
	g.byAddress[a]++
	return true
}

// Release stops counting a connection.
func (g *Conns) Release(o *Client) {
	g.Count.Add(-1)
	if o != nil {
		g.leaveAt(o.Key)
		g.ReaderLeft(o)
	}
}

func (g *Conns) leaveAt(a netip.Addr) {
	if !a.IsValid() || g.MaxPerAddress == 0 {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.byAddress[a]--; g.byAddress[a] == 0 {
		delete(g.byAddress, a)
	}
}

// CountReader counts a request that reads events and comes by a trusted HTTP proxy, by
// the client's own address. ReaderLeft stops counting it.
func (g *Conns) CountReader(o *Client, r *http.Request) error {
	if o == nil || !o.ViaProxy || o.readerKey.IsValid() {
		return nil
	}
	at := key(g.forwarded(r.Header))
	if !g.enterAt(at) {
		g.Reached.Add(PerAddress)
		return g.Refusal(PerAddress)
	}
	o.readerKey = at
	return nil
}

// ReaderLeft stops counting a request that CountReader has counted.
func (g *Conns) ReaderLeft(o *Client) {
	if o != nil && o.readerKey.IsValid() {
		g.leaveAt(o.readerKey)
		o.readerKey = netip.Addr{}
	}
}

// forwarded returns the client's address from X-Forwarded-For: the last one that is not
// a trusted proxy.
func (g *Conns) forwarded(h http.Header) netip.Addr {
	list := strings.Split(strings.Join(h.Values("X-Forwarded-For"), ","), ",")
	for _, text := range slices.Backward(list) {
		a, err := parseForwarded(strings.TrimSpace(text))
		if err != nil {
			return netip.Addr{}
		}
		if !g.IsTrustedProxy(a) {
			return a
		}
	}
	return netip.Addr{}
}

// Sender returns the address of a request's client: the peer's, or the one that a trusted proxy names.
func (g *Conns) Sender(peer netip.Addr, h http.Header) netip.Addr {
	if g.IsTrustedProxy(peer) {
		return cmp.Or(g.forwarded(h), peer)
	}
	return peer
}

// parseForwarded parses an address, with or without a port.
func parseForwarded(text string) (netip.Addr, error) {
	if addr, err := netip.ParseAddr(text); err == nil { // the usual form comes first, since an error is costly
		return addr, nil
	}
	if at, err := netip.ParseAddrPort(text); err == nil {
		return at.Addr(), nil
	}
	return netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(text, "["), "]"))
}

// Refusal returns the error for a limit on connections.
func (g *Conns) Refusal(b Bound) *protocol.Error {
	if b == PerAddress {
		return protocol.TooManyConnections.Errorf("your address has %d connections to this node, the maximum (--max-connections-per-address); close some, or subscribe to several topics on one connection", g.MaxPerAddress)
	}
	return protocol.TooManyConnections.Errorf("this node has %d connections, the maximum (--max-connections); try another node, or retry later", g.Max)
}

// MayRefuse reports whether to keep a refused connection open, to tell its client why.
// It returns false if there are too many of them already. Gone must be called at the
// connection's end.
func (g *Conns) MayRefuse() bool {
	if g.refusing.Add(1) > int64(cmp.Or(g.MaxRefused, maxRefusing)) {
		g.refusing.Add(-1)
		return false
	}
	return true
}

// Gone stops counting a connection or stream that an event loop has served.
func (g *Conns) Gone(o *Client) {
	if o.Refused() != None {
		g.refusing.Add(-1)
		return
	}
	if o != nil && o.Stream {
		g.ReaderLeft(o)
		return
	}
	g.Release(o)
}
