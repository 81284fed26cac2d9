package access

import (
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/pushd/pushd/edge/limits"
	"github.com/pushd/pushd/protocol"
)

const addKeys = "set --auth-hs256-key-file, --auth-jwks-url, --auth-public-key-file or --auth-keys-file, or pass --insecure-no-auth if everybody may read and publish"

// CheckLocal refuses a request that is not from the node's own host. It replaces authentication on a node without keys.
// from may be nil.
//
// A header can only cause a refusal, so it counts whoever has sent it. A local address in it vouches for nothing, since
// the client may have supplied that one.
func (o *Origins) CheckLocal(r *http.Request, from *limits.Client) error {
	switch {
	case o.AnyHost:
		return nil
	case from.IsRemote() || isForwarded(r.Header):
		return protocol.OriginNotAllowed.Errorf("this node has no keys, so it serves only its own host, but a proxy has forwarded this request from another; " + addKeys)
	case !isLocalHost(r.Host) && !slices.Contains(o.Listed, "*") && !o.listsHost(r.Host):
		return protocol.OriginNotAllowed.Errorf("this node has no keys, so it must be addressed as 127.0.0.1 or localhost; behind a proxy, %s; if only this host uses the name, pass --allow-origin %s", addKeys, protocol.Quote("http://"+r.Host))
	}
	return nil
}

// isForwarded reports whether a proxy's header names a client that is not on this host.
func isForwarded(h http.Header) bool {
	for _, item := range listItems(h["X-Forwarded-For"], h["X-Real-Ip"]) {
		if !isLocalClient(item) {
			return true
		}
	}
	for _, pair := range listItems(h["Forwarded"]) { // RFC 7239
		name, value, _ := strings.Cut(pair, "=")
		if strings.EqualFold(strings.TrimSpace(name), "for") && !isLocalClient(value) {
			return true
		}
	}
	return false
}

// listItems splits header values at commas and semicolons. It ignores quotes, so that a client's open quote cannot hide
// what a proxy appends.
func listItems(headers ...[]string) (items []string) {
	for _, value := range slices.Concat(headers...) {
		items = append(items, strings.FieldsFunc(value, func(c rune) bool { return c == ',' || c == ';' })...)
	}
	return items
}

// isLocalClient reports whether a proxy's name for its client means this host. An unknown or obfuscated one does not.
func isLocalClient(text string) bool {
	text = strings.Trim(text, " \t\"")
	if text == "" || text == "unix:" { // nginx's name for a client of a Unix socket
		return true
	}
	if addr, err := netip.ParseAddr(text); err == nil {
		return addr.IsLoopback()
	}
	name := (&url.URL{Host: text}).Hostname()
	addr, _ := netip.ParseAddr(name)
	return addr.IsLoopback() || name == "localhost"
}

// isLocalHost protects against DNS rebinding: the owner of a domain can let its name point to 127.0.0.1, and then its
// pages have the same origin as the node. So the header Host must be an address, or a name that nobody can register.
func isLocalHost(host string) bool {
	name := strings.ToLower((&url.URL{Host: host}).Hostname())
	if !strings.Contains(name, ".") || strings.HasSuffix(name, ".localhost") || strings.HasSuffix(name, ".internal") {
		return true
	}
	_, err := netip.ParseAddr(name)
	return err == nil
}
