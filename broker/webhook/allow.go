package webhook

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

// allowList names the private hosts that webhooks without an owner may reach.
type allowList struct {
	names    []string
	networks []netip.Prefix
}

// CheckAllowHosts returns an error unless the list is a valid [Options.AllowHosts].
func CheckAllowHosts(list []string) error {
	_, err := parseAllowList(list)
	return err
}

// parseAllowList leaves out invalid entries.
func parseAllowList(list []string) (a allowList, invalid error) {
	for _, entry := range list {
		text := canonicalHost(input.Trim(entry))
		if addr, err := netip.ParseAddr(strings.Trim(text, "[]")); err == nil && addr.Zone() == "" {
			a.networks = append(a.networks, netip.PrefixFrom(addr.Unmap(), addr.Unmap().BitLen()))
		} else if network, err := netip.ParsePrefix(text); err == nil && !network.Addr().Is4In6() {
			a.networks = append(a.networks, network)
		} else if strings.Trim(text, "0123456789.") != "" && CheckOrigin(text) == nil {
			a.names = append(a.names, text)
		} else {
			invalid = errors.Join(invalid, fmt.Errorf("%q is not a host name, IP address or CIDR; write it without a scheme, port or wildcard, "+
				"as in billing.internal or 10.1.2.0/24", shorten(input.Redact(entry), 64)))
		}
	}
	return a, invalid
}

func canonicalHost(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }

// forHost returns the guard for the addresses of a host. A listed name may resolve to any that can be listed.
func (g guard) forHost(name string) guard {
	if slices.Contains(g.allowed.names, canonicalHost(name)) {
		g.allowed.networks = everyAddress
	}
	return g
}

// within is false for an address with a zone.
func within(list []netip.Prefix, addr netip.Addr) bool {
	return slices.ContainsFunc(list, func(p netip.Prefix) bool { return p.Contains(addr) })
}
