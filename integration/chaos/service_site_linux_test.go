//go:build ci

package chaos

import (
	"fmt"
	"testing"

	"github.com/pushd/pushd/integration/nemesis"
)

const siteStorage = 3

// site is a storage node in each of three zones, and then an edge node. Each has a firewall.
type site struct{ *chaos }

func startSite(t *testing.T) site {
	t.Helper()
	s := site{newChaos(t, siteStorage+1)}
	for i, p := range s.nodes {
		if zone := s.Zone(i); zone != "" {
			p.Args = append(p.Args, "--zone", zone)
		} else {
			p.Args = append(p.Args, "--role", "edge")
		}
		p.Serve()
	}
	s.waitWhole()
	return s
}

// Zone is empty for the edge node.
func (s site) Zone(i int) string {
	if i == siteStorage {
		return ""
	}
	return string(rune('a' + i))
}

// ClosePeerPort also silences established connections.
func (s site) ClosePeerPort(from, to int) {
	s.addRules(to, fmt.Sprintf("in ip saddr %s tcp dport 7341 drop", s.hosts[from].Peer))
}

// BlockUDP leaves gossip only its TCP connections.
func (s site) BlockUDP(i int) { s.addRules(i, "in udp dport 7342 drop") }

// outages adds those that need a real network to the outages of the simulation.
func (s site) outages() []nemesis.Outage {
	firewall := func(name string, rules ...string) nemesis.Outage {
		strike := func(_ nemesis.Cluster, node, _ int) func() {
			s.addRules(node, rules...)
			return s.Heal
		}
		return nemesis.Outage{Port: ":7341", Fault: nemesis.Fault{Name: name, Strike: strike}}
	}
	return append(nemesis.Outages(s),
		firewall("peer port closed to new connections", "in tcp dport 7341 tcp flags & (syn | ack) == syn drop"),
		firewall("peer port rejects", "in tcp dport 7341 reject"),
		firewall("large packets dropped", `in iifname "peers" meta length > 1400 drop`),
	)
}

// Freeze returns once the process has stopped. If it still served a publish, the check of the truth would spend its whole
// deadline on further requests to it.
func (s site) Freeze(i int) { s.nodes[i].Freeze() }
