package webhook

import (
	"net/netip"
	"net/url"
	"strings"
	"testing"

	"github.com/pushd/pushd/protocol"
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
		list, err := parseAllowList(strings.Split(c.list, ","))
		if err != nil {
			t.Fatal(err)
		}
		g := guard{allowed: list, own: func(at netip.AddrPort) bool { return at.Addr().String() == "10.0.0.9" }}
		direct := g.forHost(c.host).check(netip.AddrPortFrom(netip.MustParseAddr(c.resolved), 443))
		proxy := &proxyTransport{guard: g, lookup: fixedAddresses(c.resolved)}
		_, proxied := proxy.destinations(t.Context(), &url.URL{Scheme: "https", Host: c.host})
		if (direct == nil) != c.want || (proxied == nil) != c.want {
			t.Errorf("%+v: got %v, and %v behind a proxy", c, direct, proxied)
		}
	}
}

func TestAnAllowListIsValidated(t *testing.T) {
	for _, entry := range []string{"", "*", "*.internal", "a.internal:8080", "https://me:hunter2@a.internal", "10.0.0.0/33", "10.0.0", "10.0.0.256", "fe80::1%eth0"} {
		if err := CheckAllowHosts([]string{"a.internal", entry}); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: got %v, want an error without the password", entry, err)
		}
	}
}

func TestAnOwnerGainsNothingFromTheAllowList(t *testing.T) {
	server, reached := inner(t)
	byName := strings.Replace(server.URL, "127.0.0.1", "localhost", 1)
	c := newCluster(t, 1, Options{NoVerify: true, AllowHTTP: true})
	defer c.close()
	d := New(Options{Broker: c.broker, Node: &node{c: c}, NoVerify: true, AllowHTTP: true, AllowHosts: []string{"localhost"}})
	defer d.Close()
	if _, err := d.Create(t.Context(), protocol.WebhookSpec{URL: server.URL, Topics: []string{"a"}}); err == nil {
		t.Errorf("got a webhook for %s, which is not listed", server.URL)
	}
	w, err := d.Create(t.Context(), protocol.WebhookSpec{URL: byName, Topics: []string{"a"}})
	if err != nil {
		t.Fatal(err)
	}
	for _, owner := range []string{"", "ann", ""} { // the first leaves an idle connection
		if _, err := c.Patch(t.Context(), w.ID, protocol.WebhookPatch{Owner: &owner}); err != nil {
			t.Fatal(err)
		}
		if got, err := d.Test(t.Context(), w.ID); err != nil || got.Delivered != (owner == "") {
			t.Errorf("owner %q: got %+v, %v", owner, got, err)
		}
	}
	if got := reached.Load(); got != 2 {
		t.Errorf("got %d requests, want 2", got)
	}
}
