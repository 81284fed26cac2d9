//go:build ci

package chaos

import (
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/netns"
	"github.com/pushd/pushd/protocol/client"
)

// TestPresenceHealsAfterASplitOfTheNetwork has members on both sides of a cut.
func TestPresenceHealsAfterASplitOfTheNetwork(t *testing.T) {
	t.Parallel()
	if !netns.Inside(t) {
		return
	}
	l := startLab(t, 3)
	one, two, three := l.nodes[0], l.nodes[1], l.nodes[2]
	one.Attend("room", "ann", client.WebSocket)
	three.Attend("room", "cid", client.SSE)
	leave := three.Attend("room", "eve", client.WebSocket)
	for _, p := range l.nodes {
		p.WaitWho("room", "ann@n1", "cid@n3", "eve@n3")
	}
	for i, c := range cuts {
		if i > 0 && !harness.LongChaos() {
			t.Log("one way only with PUSHD_CHAOS=long")
			break
		}
		c.make(l, three)
		watch := harness.StartWatch()
		one.WaitWho("room", "ann@n1")
		two.WaitWho("room", "ann@n1")
		three.WaitWho("room", "cid@n3", "eve@n3")
		watch.WantWithin(t, harness.GoneWithin, c.name+": each side has its own members only")
		stay := two.Attend("room", "bob", client.WebSocket)
		one.WaitWho("room", "ann@n1", "bob@n2")
		leave()
		three.WaitWho("room", "cid@n3")
		leave = three.Attend("room", "eve", client.WebSocket) // by another session
		if harness.LongChaos() {
			<-time.After(2 * time.Minute) // a split long enough for memberlist to give up
		}
		l.net.Heal()
		watch = harness.StartWatch()
		for _, p := range l.nodes {
			p.WaitWho("room", "ann@n1", "bob@n2", "cid@n3", "eve@n3")
		}
		watch.WantWithin(t, harness.GoneWithin, c.name+": healed, all have all members")
		stay()
		for _, p := range l.nodes {
			p.WaitWho("room", "ann@n1", "cid@n3", "eve@n3")
		}
	}
}
