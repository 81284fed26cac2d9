package nemesis

import "slices"

// Site is a cluster with zones and firewalls. [Cluster.Heal] opens its ports again.
type Site interface {
	Cluster
	Zone(node int) string       // "" for an edge node
	ClosePeerPort(from, to int) // drops the TCP connections that one node makes to another's peer port
	BlockUDP(node int)          // drops the packets to a node's gossip port, but not its TCP connections
}

// Outage is a fault that can stay in place, because it leaves a majority of each Raft group connected.
type Outage struct {
	Fault
	Harmless bool   // the struck node serves too
	Zone     bool   // it strikes the node's whole zone
	Port     string // that the status of every node has to name, with the struck node
	Cause    string // a word that it has to name likewise
	Slows    bool   // no sound majority is left, so publishes need not be prompt
}

// Spared returns the nodes that have to serve while an outage strikes one.
func (o Outage) Spared(s Site, struck int) (nodes []int) {
	for i := range s.Nodes() {
		if o.Harmless || i != struck && (!o.Zone || s.Zone(i) != s.Zone(struck)) {
			nodes = append(nodes, i)
		}
	}
	return nodes
}

// Outages returns the faults that a site has to serve through. Its nodes use the default ports.
func Outages(s Site) []Outage {
	everyOther := func(node int, do func(other int)) (mend func()) {
		for other := range s.Nodes() {
			if other != node {
				do(other)
			}
		}
		return s.Heal
	}
	list := []Outage{
		{Zone: true, Fault: Fault{Name: "loss of a zone", Strike: func(_ Cluster, node, _ int) func() {
			inZone(s, node, s.Crash)
			return func() { inZone(s, node, s.Start) }
		}}},
		{Port: ":7341", Fault: Fault{Name: "peer port closed", Strike: func(_ Cluster, node, _ int) func() {
			return everyOther(node, func(other int) { s.ClosePeerPort(other, node) })
		}}},
		{Port: ":7341", Fault: Fault{Name: "outbound peer connections blocked", Strike: func(_ Cluster, node, _ int) func() {
			return everyOther(node, func(other int) { s.ClosePeerPort(node, other) })
		}}},
		{Harmless: true, Port: ":7342", Fault: Fault{Name: "UDP blocked", Strike: func(_ Cluster, node, _ int) func() {
			s.BlockUDP(node)
			return s.Heal
		}}},
	}
	for _, f := range common {
		if f.Pair || slices.Contains([]string{"crash", "planned stop", "frozen process", "cut off from all", "heard by nobody", "hears nobody", "full disk"}, f.Name) {
			list = append(list, Outage{Fault: f, Harmless: f.Pair}) // a third node relays between a pair
		}
	}
	return list
}

func inZone(s Site, node int, do func(int)) {
	for i := range s.Nodes() {
		if s.Zone(i) == s.Zone(node) {
			do(i)
		}
	}
}
