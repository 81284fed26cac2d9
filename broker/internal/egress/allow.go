package egress

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/pushd/pushd/protocol/input"
)

// unlistable are the addresses that no allow list opens: the metadata services of cloud providers, which are link-local
// or have one of the single addresses here, and addresses that stand for others.
var unlistable = prefixes("169.254.0.0/16", "fe80::/10", "fd00:ec2::/32", "fd20:ce::254/128", "fd00:c1::a9fe:a9fe/128",
	"100.100.100.200/32", "168.63.129.16/32", "192.0.0.192/32",
	"0.0.0.0/8", "::/128", "224.0.0.0/3", "ff00::/8", "64:ff9b::/32", "2002::/16")

var everyAddress = prefixes("0.0.0.0/0", "::/0")

// AllowList names the private hosts that webhooks without an owner may reach.
type AllowList struct {
	names    []string
	networks []netip.Prefix
}

// ParseAllowList leaves out invalid entries.
func ParseAllowList(list []string) (a AllowList, invalid error) {
	for _, entry := range list {
		text := canonicalHost(input.Trim(entry))
		if addr, err := netip.ParseAddr(strings.Trim(text, "[]")); err == nil && addr.Zone() == "" {
			a.networks = append(a.networks, netip.PrefixFrom(addr.Unmap(), addr.Unmap().BitLen()))
		} else if network, err := netip.ParsePrefix(text); err == nil && !network.Addr().Is4In6() {
			a.networks = append(a.networks, network)
		} else if strings.Trim(text, "0123456789.") != "" && IsDNSName(text) {
			a.names = append(a.names, text)
		} else {
			invalid = errors.Join(invalid, fmt.Errorf("%.64q is not a host name, IP address or CIDR; write it without a scheme, port or wildcard, "+
				"as in billing.internal or 10.1.2.0/24", input.Redact(entry)))
		}
	}
	return a, invalid
}

// IsDNSName reports whether a name is an ASCII host name without a scheme or port.
func IsDNSName(name string) bool {
	for label := range strings.SplitSeq(canonicalHost(name), ".") {
		if label == "" || strings.Trim(label, "abcdefghijklmnopqrstuvwxyz0123456789-_") != "" {
			return false
		}
	}
	return len(name) <= maxNameBytes
}

func canonicalHost(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }

// forHost returns the guard for the addresses of a host. A listed name may resolve to any that can be listed.
func (g Guard) forHost(name string) Guard {
	if slices.Contains(g.Allowed.names, canonicalHost(name)) {
		g.Allowed.networks = everyAddress
	}
	return g
}

// within is false for an address with a zone.
func within(list []netip.Prefix, addr netip.Addr) bool {
	return slices.ContainsFunc(list, func(p netip.Prefix) bool { return p.Contains(addr) })
}
