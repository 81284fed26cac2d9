package egress

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"syscall"
	"time"
)

// ErrBlocked says that requests may not go to an address.
var ErrBlocked = errors.New("address not allowed")

// refused are the IPv4 ranges in IANA's special-purpose registry that are not the open internet.
var refused = prefixes("0.0.0.0/8", "10.0.0.0/8", "100.64.0.0/10", "127.0.0.0/8", "169.254.0.0/16", "172.16.0.0/12",
	"192.0.0.0/24", "192.0.2.0/24", "192.31.196.0/24", "192.52.193.0/24", "192.88.99.0/24", "192.168.0.0/16",
	"192.175.48.0/24", "198.18.0.0/15", "198.51.100.0/24", "203.0.113.0/24", "224.0.0.0/4", "240.0.0.0/4")

// In IPv6, only 2000::/3 is the open internet. These ranges in it are not: IETF protocol assignments (with Teredo),
// documentation, 6to4, documentation again.
var (
	global6  = netip.MustParsePrefix("2000::/3")
	refused6 = prefixes("2001::/23", "2001:db8::/32", "2002::/16", "3fff::/20")
)

func prefixes(list ...string) (out []netip.Prefix) {
	for _, s := range list {
		out = append(out, netip.MustParsePrefix(s))
	}
	return out
}

// openInternet reports whether an address is a host on the open internet. An IPv4 address inside an IPv6 address is
// checked as an IPv4 address.
func openInternet(addr netip.Addr) bool {
	if addr.Zone() != "" {
		return false
	}
	addr = addr.Unmap()
	list := refused
	if addr.Is6() {
		if !global6.Contains(addr) {
			return false
		}
		list = refused6
	}
	return addr.IsValid() && !within(list, addr)
}

// Guard decides where requests may go. The zero value allows the open internet.
type Guard struct {
	Allowed AllowList
	Private bool                      // requests may go to any address
	Own     func(netip.AddrPort) bool // reports whether an address is a node of the cluster, which is never allowed; nil: none is
}

// Check returns an error that wraps [ErrBlocked] unless requests may go to an address.
func (g Guard) Check(at netip.AddrPort) error {
	at = netip.AddrPortFrom(at.Addr().Unmap(), at.Port())
	if g.Own != nil && g.Own(at) {
		return fmt.Errorf("%w: %s is a node of this cluster", ErrBlocked, at)
	}
	switch addr := at.Addr(); {
	case g.Private:
	case within(unlistable, addr):
		return fmt.Errorf("%w: %s is not a public address, and --webhook-allow-host does not apply to metadata, link-local and reserved ones", ErrBlocked, at)
	case !openInternet(addr) && !within(g.Allowed.networks, addr):
		return fmt.Errorf("%w: %s is not a public address (allow it with --webhook-allow-host, or in development with --webhook-allow-private)", ErrBlocked, at)
	}
	return nil
}

// control checks the address that is about to be connected to. It runs after name resolution, so a name can not
// resolve to another address afterwards.
func (g Guard) control(_ context.Context, _, address string, _ syscall.RawConn) error {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return fmt.Errorf("%w: %q", ErrBlocked, address)
	}
	return g.Check(at)
}

func (g Guard) dialer(resolver *net.Resolver) *nameDialer {
	return &nameDialer{net.Dialer{Timeout: connectTimeout, KeepAlive: 30 * time.Second, ControlContext: g.control, Resolver: resolver}}
}

// Transport returns what makes requests to endpoints. It ignores HTTP_PROXY, since the guard would see only the
// proxy. It follows no redirects, since there is no http.Client. It does not decompress, since a small answer could
// become endless. A nil resolver is the system's. Only a [Pool] limits its connections.
func (g Guard) Transport(resolver *net.Resolver, secure *tls.Config) *http.Transport {
	if secure == nil {
		secure = &tls.Config{MinVersion: tls.VersionTLS12}
	}
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		name, _, _ := net.SplitHostPort(address) // the dialer reports a malformed address
		return g.forHost(name).dialer(resolver).DialContext(ctx, network, address)
	}
	return &http.Transport{
		Proxy: nil, DialContext: dial, TLSHandshakeTimeout: connectTimeout, TLSClientConfig: secure.Clone(),
		MaxIdleConnsPerHost: idlePerHost, IdleConnTimeout: idleTimeout,
		DisableCompression: true, ForceAttemptHTTP2: true, MaxResponseHeaderBytes: maxAnswerHead,
		HTTP2: &http.HTTP2Config{SendPingTimeout: pingAfter, PingTimeout: pingTimeout, WriteByteTimeout: writeTimeout},
	}
}
