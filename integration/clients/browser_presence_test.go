//go:build ci

package clients

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/browser"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

// wellWithinGrace is a time after which a member that reconnects must not be reported as gone. A page that a busy
// machine delays for longer may be.
const wellWithinGrace = 2 * time.Second

func TestTwoPagesOnTwoNodesSeeEachOther(t *testing.T) {
	t.Parallel()
	b := browser.Start(t)
	nodes := harness.StartCluster(t, 3)
	ann := b.Open("ann", "ws", "room", nodes[0])
	ann.Want(`ann{"page":"ann"}`)
	bob := b.Open("bob", "sse", "room", nodes[1])
	for _, p := range []*browser.Tab{ann, bob} {
		p.Want(`ann{"page":"ann"}`, `bob{"page":"bob"}`)
	}
	ann.Orders <- browser.PageOrder{Info: json.RawMessage(`"away"`)}
	bob.Want(`ann"away"`, `bob{"page":"bob"}`)
	watch := harness.StartWatch()
	bob.Orders <- browser.PageOrder{Info: json.RawMessage(`"busy"`)} // over SSE by a new connection
	ann.Want(`ann"away"`, `bob"busy"`)
	if n := ann.Members["bob"]; n != 0 && watch.Elapsed() < wellWithinGrace {
		t.Errorf("bob was seen to leave %d times when he said something else, want never", n)
	}
	watch = harness.StartWatch()
	bob.Shut()
	ann.Want(`ann"away"`)
	watch.WantWithin(t, 10*time.Second, "bob's page was closed: he has left")
	if took := time.Since(watch.Began); took < 3*time.Second {
		t.Errorf("bob left %v after his page was closed, want about 4 s, in which he may come back", took)
	}
}

func TestAPageMovesFromAKilledNodeUnnoticed(t *testing.T) {
	t.Parallel()
	b := browser.Start(t)
	nodes := harness.StartCluster(t, 3)
	nodes[1].Attend("room", "cid", client.WebSocket) // can't move
	ann := b.Open("ann", "sse", "room", nodes[0])
	bob := b.Open("bob", "ws", "room", nodes[1], nodes[2])
	ann.Want(`ann{"page":"ann"}`, `bob{"page":"bob"}`, `cidnull`)
	bob.Want(`ann{"page":"ann"}`, `bob{"page":"bob"}`, `cidnull`)
	bob.Orders <- browser.PageOrder{Info: json.RawMessage(`2`)}
	ann.Want(`ann{"page":"ann"}`, `bob2`, `cidnull`)
	nodes[0].Store("room", "before")
	bob.WantEvents("before")
	nodes[1].Kill()
	watch := harness.StartWatch()
	nodes[0].WaitFor("bob on n3", func() bool {
		var room protocol.PresenceList
		return nodes[0].GetJSON("/v1/topics/room/presence", &room) == nil &&
			slices.ContainsFunc(room.Members, func(m protocol.Member) bool { return slices.Contains(m.Nodes, "n3") })
	})
	moved := watch.Elapsed()
	ann.Want(`ann{"page":"ann"}`, `bob2`)
	watch.WantWithin(t, harness.GoneWithin, "the node was killed: cid has left")
	bob.Want(`ann{"page":"ann"}`, `bob2`)
	if n := ann.Members["bob"]; n != 0 && moved < wellWithinGrace {
		t.Errorf("bob was seen to leave %d times, want never: he went on at another node", n)
	}
	nodes[0].WaitWho("room", "ann@n1", "bob@n3")
	nodes[0].Store("room", "after")
	bob.WantEvents("before", "after")
	ann.WantEvents("before", "after")
}
