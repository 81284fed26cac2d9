//go:build ci

package chaos

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/netns"
)

// lab is nodes in networks of their own.
type lab struct {
	t     *testing.T
	net   *netns.Net
	nodes []*harness.Process
	hosts []*netns.Host // of the nodes, in the same order
}

// startLab runs n nodes, each on a host of its own, and waits until every
// partition has its replicas. args are for all nodes.
func startLab(t *testing.T, n int, args ...string) *lab {
	t.Helper()
	l := newLab(t, n, args...)
	l.start()
	return l
}

func newLab(t *testing.T, n int, args ...string) *lab {
	t.Helper()
	l := &lab{t: t, net: netns.New(t)}
	for i := range n {
		h := l.net.AddHost()
		p := &harness.Process{T: t, Name: fmt.Sprint("n", i+1), Dir: t.TempDir(), Run: h.Start}
		p.Client, p.Peer, p.Gossip = fmt.Sprint(h.Client, ":7340"), fmt.Sprint(h.Peer, ":7341"), fmt.Sprint(h.Peer, ":7342")
		if p.Args = slices.Concat([]string{"--insecure-no-auth", "--insecure-cluster"}, args); i > 0 {
			p.Args = slices.Concat([]string{"join", l.nodes[0].Gossip}, p.Args)
		}
		l.nodes, l.hosts = append(l.nodes, p), append(l.hosts, h)
	}
	return l
}

func (l *lab) start() {
	l.t.Helper()
	for _, p := range l.nodes {
		l.t.Cleanup(p.End)
		p.Serve()
	}
	l.waitWhole()
}

// WaitWhole waits until every node sees all the others and all replicas.
func (l *lab) waitWhole() {
	l.t.Helper()
	for _, p := range l.nodes {
		for _, other := range l.nodes {
			p.WaitState(other.Name, "alive")
		}
		p.WaitReplicas(min(3, len(l.nodes)))
	}
}

func (l *lab) hostOf(p *harness.Process) *netns.Host { return l.hosts[slices.Index(l.nodes, p)] }

// others are the nodes but one.
func (l *lab) others(p *harness.Process) []*harness.Process {
	return slices.DeleteFunc(slices.Clone(l.nodes), func(q *harness.Process) bool { return q == p })
}

// cuts are the ways in which a node's network fails.
var cuts = []struct {
	name string
	make func(l *lab, p *harness.Process)
}{
	{"pulled plug", func(l *lab, p *harness.Process) { l.net.Cut(l.hostOf(p)) }},
	{"it is heard by nobody", func(l *lab, p *harness.Process) { l.net.Mute(l.hostOf(p)) }},
	{"it hears nobody", func(l *lab, p *harness.Process) { l.net.Deafen(l.hostOf(p)) }},
}

// TestACutOffLeaderIsReplacedAnswersNobodyAndComesBack cuts a partition's
// leader off in each way, for longer than gossip takes to give it up.
func TestACutOffLeaderIsReplacedAnswersNobodyAndComesBack(t *testing.T) {
	t.Parallel()
	if !netns.Inside(t) {
		return
	}
	l := startLab(t, 3)
	readers := harness.NewTally(t)
	readers.Follow(l.nodes, 0, "sse", "cut.*")
	readers.Follow(l.nodes, 1, "ws", "cut.*")
	published := map[string]int{}
	for i, c := range cuts {
		topic := fmt.Sprint("cut.", i)
		l.nodes[0].Store(topic, "0")
		victim := harness.LeaderOf(t, l.nodes, topic)
		other := l.others(victim)[0]
		c.make(l, victim)
		began := time.Now()
		if status, _ := other.Publish(topic, "1", "Pushd-Event-Id", topic+"-1"); status > 201 {
			t.Errorf("%s: publish at another node: got status %d, want 201", c.name, status)
		}
		t.Logf("%s: acknowledged again after %v", c.name, time.Since(began).Round(time.Millisecond))
		if said := sayCutOff(victim, topic, "2", topic+"-2"); said != "" {
			t.Errorf("%s: the cut-off leader answered a publish: %s", c.name, said)
		}
		for _, p := range l.others(victim) {
			p.WaitState(victim.Name, "dead")
		}
		if harness.LongChaos() {
			<-time.After(2 * time.Minute) // beyond all that memberlist remembers of the dead
		}
		l.net.Heal()
		healed := harness.StartWatch()
		if status, _ := victim.Publish(topic, "2", "Pushd-Event-Id", topic+"-2"); status > 201 {
			t.Errorf("%s: publish at the healed node: got status %d, want 201 or 200", c.name, status)
		}
		l.waitWhole()
		healed.WantWithin(t, 10*time.Second, c.name+": healed, whole again")
		published[topic] = 3
	}
	readers.Want(published)
}

// sayCutOff publishes where no quorum is; it returns the answer if that claims
// success, or is from long after the lease of a leader that hears nobody.
func sayCutOff(p *harness.Process, topic, data, id string) string {
	p.T.Helper()
	ctx, cancel := context.WithTimeout(p.T.Context(), 2*time.Second)
	defer cancel()
	status, body, err := p.Post(ctx, topic, data, "Pushd-Event-Id", id)
	if err != nil || status >= 500 {
		return ""
	}
	return fmt.Sprintf("%d: %s", status, body)
}

// TestADeadLinkBetweenTwoNodesStopsNeither has both of them reach the third one.
func TestADeadLinkBetweenTwoNodesStopsNeither(t *testing.T) {
	t.Parallel()
	testDeadLink(t, func(n *netns.Net, a, b *netns.Host) {
		n.CutOneWay(a, b)
		n.CutOneWay(b, a)
	})
}

func TestALinkThatIsDeadOneWayStopsNeitherNode(t *testing.T) {
	t.Parallel()
	testDeadLink(t, (*netns.Net).CutOneWay)
}

func testDeadLink(t *testing.T, cut func(n *netns.Net, a, b *netns.Host)) {
	t.Helper()
	if !netns.Inside(t) {
		return
	}
	l := startLab(t, 3)
	topics := map[string]string{} // by leader
	for i := 0; len(topics) < 3; i++ {
		topic := fmt.Sprint("link.", i)
		l.nodes[0].Store(topic, "0")
		topics[harness.LeaderOf(t, l.nodes, topic).Name] = topic
	}
	cut(l.net, l.hosts[1], l.hosts[2])
	watch := harness.StartWatch()
	for _, pair := range [][2]*harness.Process{{l.nodes[1], l.nodes[2]}, {l.nodes[2], l.nodes[1]}} {
		near, far := pair[0], pair[1]
		topic := topics[far.Name]
		status, stored := near.Publish(topic, "1", "Pushd-Event-Id", near.Name)
		if status > 201 {
			t.Errorf("publish at %s to a topic that %s led: got status %d, want 201", near.Name, far.Name, status)
		}
		near.Wait("the event", func() error {
			page := near.Page("topic=" + topic + "&after=-1")
			if len(page.Events) != 1 || page.Events[0].Offset != stored.Offset || !page.UpToDate {
				return fmt.Errorf("%+v", page)
			}
			return nil
		})
		near.WaitReady()
	}
	watch.WantWithin(t, 6*time.Second, "the link was cut: both serve everything")
}
