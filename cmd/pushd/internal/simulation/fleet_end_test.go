package simulation

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/protocol"
)

func TestAnEndDoesNotOvertakePacedEphemeralEvents(t *testing.T) {
	const edges, events = 17, 20
	inFleet(t, edges, func(f *fleet) {
		f.startEdges(firstEdge, edges)
		for i := range firstEdge {
			f.net.Degrade(host(i), 0, 100*time.Microsecond) // so that a commit takes longer than a call between edge nodes
		}
		for round := range 5 {
			topic := fmt.Sprint("job.", round)
			var received sync.WaitGroup
			f.receive(&received, firstEdge+1, topic, events, func(e *broker.Record) {
				if e.End {
					f.Errorf("%s ended before its last ephemeral event", topic)
				}
			})
			time.Sleep(time.Second)
			for range events {
				f.send(firstEdge, topic, protocol.AckNone)
				time.Sleep(2 * time.Millisecond)
			}
			_, err := f.node(firstEdge).Broker.Publish(f.Context(), &protocol.Publish{Event: protocol.Event{Topic: topic, Type: "pushd.end", End: true}})
			f.wrong(err)
			received.Wait()
		}
	})
}
