package simulation

import (
	"net"
	"os"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/witness"
	"github.com/pushd/pushd/protocol/client"
)

// holdOnProcesses starts three processes with a webhook and a consumer.
func holdOnProcesses(t *testing.T) *heldHistory {
	if testing.Short() {
		t.Skip("restarts real processes several times")
	}
	t.Parallel()
	c, h := newSkewedCluster(t), &heldHistory{T: t}
	h.restart = func(ahead time.Duration, keepData bool) {
		c.kill(0, 1, 2)
		for i, n := range c.nodes {
			if !keepData {
				h.must(os.RemoveAll(n.Dir))
			}
			c.start(i, ahead)
		}
		c.awaitReady(0, 1, 2)
		if !keepData {
			c.awaitVoters()
		}
	}
	h.restart(0, false)
	o := client.Options{Servers: []string{c.url(0), c.url(1), c.url(2)}, Token: witness.AdminKey}
	h.begin(o, holderSets["own topics"], func() (net.Listener, error) { return net.Listen("tcp", "127.0.0.1:0") })
	return h
}

func TestBacklogsOfProcessesSurviveLongStops(t *testing.T) {
	h := holdOnProcesses(t)
	for _, d := range absences[:3] { // the last would outlast the dead letters of the one before
		h.publish(heldEvents, heldTopics)
		h.stopFor(d)
		h.wantFinished(d)
	}
}

func TestBurstsOfProcessesSurviveASplitAStopAndARestore(t *testing.T) {
	holdOnProcesses(t).playBurst()
}
