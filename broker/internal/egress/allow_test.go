package egress

import (
	"net/netip"
	"net/url"
	"strings"
	"testing"
)

func TestAnAllowListOpensOnlyWhatItNames(t *testing.T) {
	for _, c := range []struct {
		list, host, resolved string
		want                 bool
	}{
		{"10.1.2.0/24", "a.example", "10.1.2.3", true},
		{"10.1.2.9/24", "a.example", "::ffff:10.1.2.3", true},
		{"10.1.2.0/24", "a.example", "10.1.3.3", false},
		{"10.1.2.3,[fd12::1]", "a.example", "fd12::1", true},
		{" Billing.Internal. ", "billing.INTERNAL", "192.168.0.7", true},
		{"billing.internal", "x.billing.internal", "192.168.0.7", false},
		{"billing.internal", "a.example", "11.0.0.1", true},
		{"billing.internal", "billing.internal", "10.0.0.9", false}, // a node of the cluster
		{"billing.internal", "billing.internal", "169.254.169.254", false},
		{"169.254.169.254", "a.example", "::ffff:169.254.169.254", false},
		{"0.0.0.0/0", "a.example", "169.254.170.2", false},
		{"0.0.0.0/0", "a.example", "100.100.100.200", false},
		{"0.0.0.0/0", "a.example", "0.0.0.0", false},
		{"::/0", "a.example", "fd00:ec2::254", false},
		{"::/0", "a.example", "64:ff9b::a9fe:a9fe", false},
		{"::/0", "a.example", "fe80::1%eth0", false},
	} {
		list, err := ParseAllowList(strings.Split(c.list, ","))
		if err != nil {
			t.Fatal(err)
		}
		g := Guard{Allowed: list, Own: func(at netip.AddrPort) bool { return at.Addr().String() == "10.0.0.9" }}
		direct := g.forHost(c.host).Check(netip.AddrPortFrom(netip.MustParseAddr(c.resolved), 443))
		proxy := &Proxy{guard: g, Lookup: fixedAddresses(c.resolved)}
		_, proxied := proxy.destinations(t.Context(), &url.URL{Scheme: "https", Host: c.host})
		if (direct == nil) != c.want || (proxied == nil) != c.want {
			t.Errorf("%+v: got %v, and %v behind a proxy", c, direct, proxied)
		}
	}
}

func TestAnAllowListIsValidated(t *testing.T) {
	for _, entry := range []string{"", "*", "*.internal", "a.internal:8080", "https://me:hunter2@a.internal", "10.0.0.0/33", "10.0.0", "10.0.0.256", "fe80::1%eth0"} {
		if _, err := ParseAllowList([]string{"a.internal", entry}); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: got %v, want an error without the password", entry, err)
		}
	}
}
