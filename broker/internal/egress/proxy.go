package egress

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/pushd/pushd/protocol/input"
)

// CheckProxy returns an error unless text is empty or the URL of a proxy. The error does not contain the password.
func CheckProxy(text string) error {
	if text == "" {
		return nil
	}
	_, err := parseProxy(text)
	return err
}

func parseProxy(text string) (*url.URL, error) {
	full := input.Trim(text)
	if !strings.Contains(full, "://") {
		full = "http://" + full
	}
	u, err := url.Parse(full)
	cause := ""
	switch {
	case err == nil && u.Scheme != "http" && u.Scheme != "https":
		cause = "the scheme is not http or https"
	case err != nil || u.Hostname() == "" || PortOf(u) == 0:
		cause = "the host or port is invalid, or the password is not percent-encoded"
	case strings.Trim(u.Path, "/") != "" || u.RawQuery != "" || u.Fragment != "":
		cause = "it has a path, query or fragment"
	default:
		return u, nil
	}
	return nil, fmt.Errorf("%q is not a proxy URL: %s; write it as http://[USER:PASSWORD@]proxy.example.com:3128", input.Redact(text), cause)
}

// Proxy sends requests through an HTTP proxy. The guard checks the endpoint's address, not the proxy's.
type Proxy struct {
	guard   Guard
	url     *url.URL
	invalid error // of the URL; every request fails with it, so that none bypasses the proxy
	secure  *tls.Config
	Lookup  func(ctx context.Context, network, host string) ([]netip.Addr, error)

	tunneled  *PooledTransport // connects with CONNECT
	forwarded *PooledTransport // sends plain HTTP in absolute form, since most proxies refuse CONNECT to port 80
}

// NewProxy returns a transport through the proxy at a URL. A nil TLS configuration uses the system's roots.
func NewProxy(pool *Pool, g Guard, proxy string, secure *tls.Config) *Proxy {
	p := &Proxy{guard: g, secure: secure, Lookup: net.DefaultResolver.LookupNetIP}
	p.url, p.invalid = parseProxy(proxy)
	tunneled, forwarded := g.Transport(nil, secure), Guard{Private: true}.Transport(nil, secure)
	tunneled.DialContext = p.dial
	forwarded.Proxy, forwarded.ForceAttemptHTTP2 = http.ProxyURL(p.url), false
	p.tunneled, p.forwarded = pool.Transport(tunneled), pool.Transport(forwarded)
	return p
}

// RoundTrip forwards plain HTTP if the proxy cannot be led to a forbidden address by DNS, and tunnels everything else.
func (p *Proxy) RoundTrip(r *http.Request) (*http.Response, error) {
	if p.invalid != nil {
		return nil, ProxyError{p.invalid}
	}
	if !p.Forwards(r.URL) {
		return p.tunneled.RoundTrip(r)
	}
	if err := p.checkForwarded(r); err != nil {
		return nil, err
	}
	resp, err := p.forwarded.RoundTrip(r)
	if err != nil {
		return nil, ProxyError{err}
	}
	return resp, nil
}

// checkForwarded checks the address of a request that the proxy will see. Looking up a name takes descriptors, as a dial does.
func (p *Proxy) checkForwarded(r *http.Request) error {
	if _, err := netip.ParseAddr(r.URL.Hostname()); err != nil {
		release, err := p.forwarded.reserveLookup(r)
		if err != nil {
			return err
		}
		defer release()
	}
	_, err := p.destinations(r.Context(), r.URL)
	return err
}

// Forwards reports whether the proxy sees the requests to a URL, and can respond to them itself.
func (p *Proxy) Forwards(u *url.URL) bool {
	_, err := netip.ParseAddr(u.Hostname())
	return u.Scheme == "http" && (err == nil || p.guard.Private)
}

// ProxyError is a failure between the node and its proxy.
type ProxyError struct{ error }

func (e ProxyError) Unwrap() error { return e.error }

// CloseIdleConnections closes the idle connections to the proxy.
func (p *Proxy) CloseIdleConnections() {
	p.tunneled.CloseIdleConnections()
	p.forwarded.CloseIdleConnections()
}

// destinations lists what the proxy may be asked to connect to: the checked addresses of the host, because a second
// lookup by the proxy could return others. If private addresses are allowed, it is the name, which need not resolve here.
func (p *Proxy) destinations(ctx context.Context, u *url.URL) (list []string, err error) {
	addrs, err := p.resolve(ctx, u.Hostname())
	if err != nil && !p.guard.Private {
		return nil, fmt.Errorf("resolve the endpoint to check its address (--webhook-allow-private leaves that to the proxy): %w", err)
	}
	var blocked error
	for _, addr := range addrs {
		at := netip.AddrPortFrom(addr.Unmap(), PortOf(u))
		if err := p.guard.forHost(u.Hostname()).Check(at); err != nil {
			blocked = err
		} else if len(list) < maxProxyAddrs {
			list = append(list, at.String())
		}
	}
	if p.guard.Private && blocked == nil {
		return []string{HostPort(u)}, nil
	}
	if p.guard.Private || len(list) == 0 {
		return nil, cmp.Or(blocked, ErrBlocked)
	}
	return list, nil
}

func (p *Proxy) resolve(ctx context.Context, host string) ([]netip.Addr, error) {
	if addr, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{addr}, nil
	}
	timeout := lookupTimeout
	if p.guard.Private {
		timeout = optionalLookup
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return p.Lookup(ctx, "ip", host)
}

// dial returns a tunnel to the first destination that the proxy reaches.
func (p *Proxy) dial(ctx context.Context, _, address string) (net.Conn, error) {
	list, err := p.destinations(ctx, &url.URL{Host: address})
	if err != nil {
		return nil, err
	}
	for _, to := range list {
		var c net.Conn
		if c, err = p.tunnel(ctx, to); err == nil {
			return c, nil
		}
	}
	return nil, ProxyError{fmt.Errorf("proxy %s: %w", p.url.Host, err)}
}

func (p *Proxy) tunnel(ctx context.Context, to string) (net.Conn, error) {
	c, err := p.dialProxy(ctx)
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(c.SetDeadline(time.Now().Add(connectTimeout)), p.connect(c, to), c.SetDeadline(time.Time{})); err != nil {
		_ = c.Close()
		return nil, fmt.Errorf("CONNECT %s: %w", to, err)
	}
	return c, nil
}

func (p *Proxy) dialProxy(ctx context.Context) (net.Conn, error) {
	dialer := &nameDialer{net.Dialer{Timeout: connectTimeout}}
	c, err := dialer.DialContext(ctx, "tcp", HostPort(p.url))
	if err != nil || p.url.Scheme != "https" {
		return c, err
	}
	config := cmp.Or(p.secure.Clone(), &tls.Config{MinVersion: tls.VersionTLS12})
	config.ServerName = cmp.Or(config.ServerName, p.url.Hostname())
	secured := tls.Client(c, config)
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	err = secured.HandshakeContext(ctx)
	if err != nil {
		_ = c.Close()
		return nil, err
	}
	return secured, nil
}

// connect performs the CONNECT exchange (RFC 9110 §9.3.6). The reader's buffer can be dropped, because the client
// speaks first in both TLS and HTTP.
func (p *Proxy) connect(c net.Conn, to string) error {
	req := &http.Request{Method: http.MethodConnect, URL: &url.URL{Opaque: to}, Host: to, Header: http.Header{"User-Agent": {UserAgent}}}
	if user := p.url.User; user != nil {
		password, _ := user.Password()
		req.Header.Set("Proxy-Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user.Username()+":"+password)))
	}
	if err := req.Write(c); err != nil {
		return err
	}
	resp, err := http.ReadResponse(bufio.NewReader(io.LimitReader(c, maxAnswerHead)), req)
	if err == nil && resp.StatusCode/100 != 2 {
		return fmt.Errorf("%d %s", resp.StatusCode, http.StatusText(resp.StatusCode))
	}
	return err
}

// PortOf returns a URL's port or its scheme's default, 0 if it is invalid.
func PortOf(u *url.URL) uint16 {
	port, err := strconv.ParseUint(cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme]), 10, 16)
	if err != nil {
		return 0
	}
	return uint16(port)
}

// HostPort returns the address that a URL names.
func HostPort(u *url.URL) string { return net.JoinHostPort(u.Hostname(), strconv.Itoa(int(PortOf(u)))) }
