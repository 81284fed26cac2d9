package httpconn

import (
	"net/http"
	"net/netip"

	"github.com/pushd/pushd/edge/auth"
	"github.com/pushd/pushd/edge/internal/users"
	"github.com/pushd/pushd/edge/limits"
)

// CountRequest counts a request for its user. name is the subject of a client without a principal, if it has one.
func (c *Conn) CountRequest(r *http.Request, who *auth.Principal, name string, over users.Transport) {
	id, named := users.Of(who, name)
	if !named {
		id = users.ID{Kind: users.Addr, Name: c.senderOf(r)}
	}
	c.conn.BeginRequest(id, over)
}

// Count is [Conn.CountRequest]. Only the first call counts.
func (r *Request) Count(name string, over users.Transport) {
	if !r.counted {
		r.counted = true
		r.Conn.CountRequest(r.Request, r.Principal, name, over)
	}
}

// senderOf returns the address of a request's client. It asks the socket only once.
func (c *Conn) senderOf(r *http.Request) string {
	if c.peer == "" {
		c.peer = AddressText(limits.AddrOf(c.conn.Addr()))
	}
	if r.Header["X-Forwarded-For"] == nil {
		return c.peer
	}
	peer, _ := netip.ParseAddr(c.peer) // the zero address for a Unix socket
	return AddressText(c.server.Limiter.Sender(peer, r.Header))
}

// AddressText returns a client's IP address, or "local" for a Unix socket.
func AddressText(addr netip.Addr) string {
	if !addr.IsValid() {
		return "local"
	}
	return addr.Unmap().WithZone("").String()
}
