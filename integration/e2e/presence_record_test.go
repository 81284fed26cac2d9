package e2e

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/wire"
)

// recorded is the record of a topic's presence as type:member, in order.
func recorded(p *harness.Process, topic string) (out []string) {
	p.T.Helper()
	for _, e := range p.Page("topic=$presence." + topic + "&limit=1000").Events {
		var v struct {
			Member struct {
				ID string `json:"id"`
			} `json:"member"`
		}
		if err := json.Unmarshal(e.Data, &v); err != nil {
			p.T.Fatalf("%s: %v", e.Data, err)
		}
		out = append(out, strings.TrimSuffix(e.Type+":"+v.Member.ID, ":"))
	}
	return out
}

func waitRecorded(p *harness.Process, topic string, want ...string) {
	p.T.Helper()
	p.Wait(fmt.Sprintf("the record %v of %s", want, topic), func() error {
		if got := recorded(p, topic); fmt.Sprint(got) != fmt.Sprint(want) {
			return fmt.Errorf("got %v", got)
		}
		return nil
	})
}

func TestPresenceIsRecordedOnceOverTheDeathOfItsLeader(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 3)
	nodes[0].Put("/v1/policies/log.**", `{"presence":"log"}`)
	nodes[0].Attend("log.room", "ann", client.WebSocket)
	want := []string{"occupied", "joined:ann"}
	waitRecorded(nodes[1], "log.room", want...)
	victim := harness.LeaderOf(t, nodes, "$presence.log.room")
	victim.Attend("log.room", "bob", client.SSE)
	want = append(want, "joined:bob")
	for _, p := range nodes {
		waitRecorded(p, "log.room", want...)
	}
	other := harness.Another(nodes, victim)
	other.Attend("log.room", "cid", client.SSE)
	want = append(want, "joined:cid")
	waitRecorded(other, "log.room", want...)
	victim.Kill() // it leads the record, and has members
	other.WaitFor("bob's leave in the record", func() bool { return strings.Contains(fmt.Sprint(recorded(other, "log.room")), "left:bob") })
	seen := map[string]int{}
	for _, e := range recorded(other, "log.room") {
		if seen[e]++; seen[e] > 1 {
			t.Errorf("the record has %s twice: %v", e, recorded(other, "log.room"))
		}
	}
}

func TestAMemberThatMovesWithTheLeaderOfItsRecordIsRecordedOnce(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 3)
	nodes[0].Put("/v1/policies/log.**", `{"presence":"log"}`)
	nodes[0].Attend("log.move", "ann", client.WebSocket)
	waitRecorded(nodes[0], "log.move", "occupied", "joined:ann")
	leader := harness.LeaderOf(t, nodes, "$presence.log.move")
	var others []*harness.Process
	for _, p := range nodes {
		if p != leader {
			others = append(others, p)
		}
	}
	leave := others[0].Attend("log.move", "cid", client.WebSocket)
	leader.Attend("log.move", "bob", client.SSE, others...)
	others[0].WaitFor("bob in the record", func() bool { return strings.Contains(fmt.Sprint(recorded(others[0], "log.move")), "joined:bob") })
	leader.Stop()
	leave() // it is recorded only by who knows who else is there
	others[0].WaitFor("cid's leave in the record", func() bool { return strings.Contains(fmt.Sprint(recorded(others[0], "log.move")), "left:cid") })
	for _, e := range recorded(others[0], "log.move") {
		if e == "left:bob" {
			t.Errorf("got %v, want bob joined once and never left", recorded(others[0], "log.move"))
		}
	}
}

func TestTheRecordOfPresenceIsSentAsWebhooks(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 3, harness.OpenFlags...)
	nodes[0].Put("/v1/policies/log.**", `{"presence":"log"}`)
	r := harness.NewReceiver(t, nil)
	nodes[0].Register(r, `"topics":["$presence.**"],"ordering":"ordered","format":"envelope"`)
	nodes[2].Attend("log.hook", "ann", client.SSE)
	waitRecorded(nodes[0], "log.hook", "occupied", "joined:ann")
	nodes[2].Kill()
	want := []string{"occupied", "joined", "left", "vacated"}
	got := r.Wait("occupied, joined, left and vacated", func(all []harness.Delivery) bool { return len(hooked(t, all)) >= len(want) })
	if types := hooked(t, got); fmt.Sprint(types) != fmt.Sprint(want) {
		t.Errorf("got %v, want %v, each once", types, want)
	}
}

// hooked is the types of the events that came, one that came twice once.
func hooked(t *testing.T, all []harness.Delivery) (types []string) {
	t.Helper()
	seen := map[string]bool{}
	for _, d := range all {
		var e wire.Envelope
		if err := json.Unmarshal([]byte(d.Body), &e); err != nil {
			t.Fatalf("%s: %v", d.Body, err)
		}
		if !seen[d.ID] {
			seen[d.ID] = true
			types = append(types, e.Type)
		}
	}
	return types
}
