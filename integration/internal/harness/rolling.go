package harness

import (
	"testing"
	"time"

	"github.com/pushd/pushd/protocol/client"
)

// RollUnderLoad stops one node after the other, as planned, and has each started again, while publishers and readers go on.
// Every event must reach every reader once.
func RollUnderLoad(t *testing.T, nodes, steps []*Process, restart func(step int, p *Process)) {
	t.Helper()
	load := StartLoad(t, nodes, 4)
	readers := NewTally(t)
	vias := []client.Transport{client.WebSocket, client.LongPoll, client.SSE, client.ShortPoll}
	for i, via := range vias {
		readers.Follow(nodes, i, via, "load.*")
	}
	readers.Wander(nodes, 0, "load.*", vias, 25)
	load.WaitFor(200)
	for step, p := range steps {
		before := load.Acked.Load()
		p.Stop()
		if code := p.Cmd.ProcessState.ExitCode(); code != 0 {
			t.Errorf("%s: got exit code %d of a planned stop, want 0", p.Name, code)
		}
		load.WaitFor(before + 100)
		restart(step, p)
		load.WaitFor(load.Acked.Load() + 100)
	}
	published := load.Stop()
	readers.Want(published)
	t.Logf("%d events published, slowest publish %v", Total(published), load.Worst.Round(time.Millisecond))
}
