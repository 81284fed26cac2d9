package control

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/ceiling"
)

// peerMemory is another node's account, as it was when it last responded.
type peerMemory struct {
	account  ceiling.Account
	followed []uint16      // that node's partitions whose replicas here were current then; others grow by what it has already
	before   ceiling.State // of those replicas, then
}

// followMemory returns what is known of a node that has just reported its account.
func (n *Controller) followMemory(id string, account ceiling.Account) peerMemory {
	followed := slices.DeleteFunc(n.partitionsOf(id), func(p uint16) bool {
		r, open := n.groups.get(p)
		return !open || !r.current.Load()
	})
	return peerMemory{account, followed, n.stateOf(followed)}
}

// estimate returns the account by the present state of this node's replicas: the followed ones, and all that it shares with
// that node. Replicas grow alike, and one that lags or is loading will come to hold what this node holds.
func (m peerMemory) estimate(followed, shared ceiling.State) ceiling.Account {
	a := m.account
	own := a.Firm + followed.Firm - m.before.Firm
	a.Firm = max(shared.Firm, own)
	a.Largest = max(shared.Largest, a.Largest+followed.Largest-m.before.Largest)
	a.Elastic = max(0, a.Elastic+followed.Elastic-m.before.Elastic)
	a.IDs = max(0, a.IDs+followed.IDs-m.before.IDs)
	a.Promised = max(0, a.Promised+followed.Promised-m.before.Promised)
	if own < shared.Firm { // the ids that it lacks are in Firm already
		a.Promised = min(a.Promised, shared.Promised)
	}
	return a
}

// PeerMemory implements [broker.Log].
func (r *replica) PeerMemory() map[string]ceiling.Account {
	n := r.disks.n
	current := n.catalog.Current()
	if int(r.partition) >= len(current.Partitions) {
		return nil
	}
	accounts := map[string]ceiling.Account{}
	for _, id := range current.Partitions[r.partition] {
		if id != r.self {
			m := r.disks.memoryOf(id)
			accounts[current.Nodes[id].Name] = m.estimate(n.stateOf(m.followed), n.stateOf(n.partitionsOf(id)))
		}
	}
	return accounts
}

// partitionsOf returns the partitions of which the catalog gives a node a replica.
func (n *Controller) partitionsOf(id string) (list []uint16) {
	for p, replicas := range n.catalog.Current().Partitions {
		if slices.Contains(replicas, id) {
			list = append(list, uint16(p))
		}
	}
	return list
}

// stateOf returns the state of this node's replicas of some partitions.
func (n *Controller) stateOf(partitions []uint16) ceiling.State {
	return n.broker.Memory().State(func(p uint16) bool { return slices.Contains(partitions, p) })
}

// memoryOf returns what is known of a node's memory, and has the node asked again if that is due. A node that is down keeps
// its account for [diskLost], or it could return to more state than it can load.
func (d *peerDisks) memoryOf(id string) peerMemory {
	d.mu.Lock()
	defer d.mu.Unlock()
	peer := d.known[id]
	if time.Since(peer.asked) >= diskPeriod {
		d.want(id, peer)
	}
	if time.Since(peer.measured) >= diskLost {
		return peerMemory{}
	}
	return peer.memory
}

// fullNodes describes, by name, this node if it is full, and the others for which it refuses growth as a leader. Those may be
// down, or just below their ceilings by their own accounts.
func (n *Controller) fullNodes() map[string]string {
	memory := n.broker.Memory()
	accounts := map[string]ceiling.Account{n.cfg.NodeName: memory.Account()}
	for _, r := range n.groups.all() {
		if r.IsLeader() {
			maps.Copy(accounts, r.PeerMemory())
		}
	}
	maps.DeleteFunc(accounts, func(_ string, a ceiling.Account) bool { return !a.Decide().Has(ceiling.RefuseGrowth) })
	problems, contents := map[string]string{}, sync.OnceValue(memory.Contents)
	for name, a := range accounts {
		problems[name] = describeFull(name, a, contents())
	}
	return problems
}

func describeFull(name string, a ceiling.Account, contents broker.Contents) string {
	cause := fmt.Sprintf("its state takes %d MiB, and its ceiling is %d MiB", mibUp(a.Firm), mibUp(a.Ceiling()))
	if a.Firm < a.Ceiling() {
		cause = fmt.Sprintf("its live heap is near the memory limit, and its state takes %d MiB", mibUp(a.Firm))
	}
	return fmt.Sprintf("node %s is out of memory, so its partitions refuse new topics and scheduled events: %s. It has %s. "+
		"Add memory, raise --memory-ceiling if the node has more than its limit says, let topics expire with 'pushctl policies set', or delete them with 'pushctl topics rm'; 'pushctl usage' shows whose they are",
		name, cause, describeContents(contents))
}

// memoryProblems has a line for each node that is full, for the status. It prefers what a node says of itself.
func memoryProblems(reports []report, nameOf func(id string) string) []string {
	problems := map[string]string{}
	for _, r := range reports {
		for name, text := range r.Full {
			if problems[name] == "" || name == nameOf(r.Node) {
				problems[name] = text
			}
		}
	}
	return slices.Sorted(maps.Values(problems))
}

func describeContents(c broker.Contents) string {
	text := fmt.Sprintf("about %d topics", c.Topics)
	if c.Prefix != "" {
		text += fmt.Sprintf(", %d%% of them under %s", 100*c.PrefixTopics/c.Topics, c.Prefix+"**")
	}
	if c.PendingBytes > 0 {
		text += fmt.Sprintf(", and %d MiB of scheduled events", mibUp(c.PendingBytes))
	}
	return text
}

// memoryWarnings says, for the status, whether this node has forgotten ids early.
func (n *Controller) memoryWarnings() []string {
	window, shortened := n.broker.Memory().Window()
	if !shortened {
		return nil
	}
	return []string{fmt.Sprintf("a node is short of memory, so its deduplication window is only %v, and a later retry can be stored twice; add memory", window.Truncate(time.Second))}
}
