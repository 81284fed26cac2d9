package aged

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol/client"
)

// Restart alternates SIGTERM and SIGKILL. Every seventh round, and the last, stops all nodes at once.
func Restart(nodes []*harness.Process, history *History, traffic *Traffic, rounds int) {
	chance := rand.New(rand.NewPCG(1, 2))
	for round := 1; round <= rounds; round++ {
		down := []*harness.Process{nodes[chance.IntN(len(nodes))]}
		if round%7 == 0 || round == rounds {
			down = nodes
		}
		for _, p := range down {
			if round%2 == 0 {
				p.Kill()
			} else {
				p.Terminate()
			}
		}
		for _, p := range down {
			<-p.Exited
		}
		if len(down) == 1 {
			traffic.Advance()
		}
		harness.ServeAll(down)
		traffic.Advance()
		history.WantKept(down...)
	}
}

// Traffic is paced publishers, a subscriber on each client transport, and an ordered webhook.
type Traffic struct {
	Nodes       []*harness.Process
	Load        *harness.Load
	subscribers *harness.Tally
	endpoint    *harness.Receiver
	webhook     string
	steps       int // calls of advance: at least one per disruption
}

func StartTraffic(t *testing.T, nodes []*harness.Process) *Traffic {
	t.Helper()
	f := &Traffic{Nodes: nodes, Load: harness.NewLoad(t), subscribers: harness.NewTally(t), endpoint: harness.NewReceiver(t, nil)}
	f.webhook = nodes[0].Register(f.endpoint, `"topics":["load.*"],"ordering":"ordered"`).ID
	for i, via := range []client.Transport{client.WebSocket, client.SSE, client.LongPoll, client.ShortPoll} {
		f.subscribers.Follow(nodes, i, via, "load.*")
		c, pace := harness.NewPatientClient(t, nodes, i, harness.ReadyWithin), time.Tick(40*time.Millisecond)
		f.Load.Publish(fmt.Sprint("load.", i), 1, func(events []client.Event) error {
			<-pace
			_, err := c.PublishEvent(t.Context(), events[0], client.PublishOptions{})
			return err
		})
	}
	f.Advance()
	return f
}

// Advance waits until more events are acknowledged.
func (f *Traffic) Advance() {
	f.steps++
	f.Load.WaitFor(f.Load.Acked.Load() + 40)
}

// WantDelivered stops the publishers. Every subscriber, the webhook and every replica must have all their events.
func (f *Traffic) WantDelivered() {
	published := f.Load.Stop()
	f.subscribers.Want(published)
	f.endpoint.WantAll(f.Nodes[0], f.webhook, published, f.steps*max(harness.Partitions, Partitions)*harness.SettledWindow, true)
	for _, p := range f.Nodes {
		p.Wait("every acknowledged event", func() error {
			if got := len(p.Everything("load.*")); got != harness.Total(published) {
				return fmt.Errorf("got %d events, want %d", got, harness.Total(published))
			}
			return nil
		})
	}
}
