package simulation

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/cluster/presence"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/internode"
	"github.com/pushd/pushd/protocol/wire"
)

const (
	firstEdge      = simFounders
	membersPerEdge = 200
)

// fleet is a simulation of three storage nodes and many edge nodes.
type fleet struct {
	*sim
	traffic traffic
}

// inFleet runs a test with the storage nodes up, and machines for some edge nodes.
func inFleet(t *testing.T, edges int, test func(f *fleet)) {
	if testing.Short() {
		t.Skip("runs dozens of nodes")
	}
	inSim(t, func(_ *testing.T, s *sim) {
		f := &fleet{sim: s}
		s.machines = make([]simMachine, firstEdge+edges)
		s.edges, s.alike, s.partitions, s.adjust = true, true, 3, f.traffic.tap
		s.found()
		test(f)
	})
}

func (f *fleet) startEdges(first, count int) {
	for i := range count {
		f.start(first + i)
	}
	f.within(time.Minute, "all edge nodes ready", f.whole)
}

func (f *fleet) edgesUp() []int {
	return slices.DeleteFunc(f.up(), func(i int) bool { return i < firstEdge })
}

// receive subscribes on a node, and passes a number of events to got in the background.
func (f *fleet) receive(wg *sync.WaitGroup, i int, topic string, events int, got func(*broker.Record)) {
	selectors, _ := protocol.ParseSelectors([]string{topic})
	s, err := f.node(i).Broker.Subscribe(selectors, wire.Start{Kind: wire.StartLatest}, broker.SubscribeOptions{Live: true})
	if err != nil {
		f.Fatal(err)
	}
	wg.Go(func() {
		defer s.Close()
		ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
		defer cancel()
		for events > 0 {
			b, err := s.Next(ctx, events)
			if len(b.Items) == 0 || b.Items[0].Gap != nil {
				f.Errorf("%s on machine %d: got %v, %v, want %d more events", topic, i+1, b.Items, err, events)
				return
			}
			for _, item := range b.Items {
				got(item.Event)
				events--
			}
		}
	})
}

func (f *fleet) send(i int, topic string, ack protocol.Ack) {
	if _, err := f.node(i).Broker.Publish(f.Context(), &protocol.Publish{Event: protocol.Event{Topic: topic, Data: []byte("x")}, Ack: ack}); err != nil {
		f.Fatalf("publish to %s: %v", topic, err)
	}
}

// ephemeralCalls publishes 500 ephemeral events in a second, on an edge node that then stops. It returns their calls.
func (f *fleet) ephemeralCalls() int {
	const events = 500
	var (
		received sync.WaitGroup
		mu       sync.Mutex
		delays   []time.Duration
	)
	for _, i := range f.edgesUp()[1:] {
		f.receive(&received, i, "pointers", events, func(e *broker.Record) {
			mu.Lock()
			defer mu.Unlock()
			delays = append(delays, time.Since(time.Unix(0, e.Time)))
		})
	}
	time.Sleep(time.Second)
	calls := f.traffic.during(func() {
		for range events {
			time.Sleep(time.Second / events)
			f.send(firstEdge, "pointers", protocol.AckNone)
		}
		f.Stop(firstEdge)
		received.Wait()
	})[f.name(firstEdge)].calls[internode.Live]
	slices.Sort(delays)
	median := delays[len(delays)/2]
	f.Logf("%.1f calls per ephemeral event; median delay %v", float64(calls)/events, median)
	if median >= 50*time.Millisecond {
		f.Errorf("got a median delay of %v, want less than 50ms", median)
	}
	f.startEdges(firstEdge, 1)
	return calls
}

// callsWhileWaiting restarts an edge node while all storage nodes are down, and returns its calls in 3 s. The
// subscribers of another edge node must get through the outage without a read each.
func (f *fleet) callsWhileWaiting() int {
	const subscribers, crowded = 300, firstEdge + 1
	var received sync.WaitGroup
	for n := range subscribers {
		f.receive(&received, crowded, fmt.Sprint("user.", n), 1, func(*broker.Record) {})
	}
	time.Sleep(time.Second)
	for i := range firstEdge + 1 {
		f.Crash(i)
	}
	f.start(firstEdge)
	time.Sleep(7 * time.Second) // until gossip has declared them dead
	waiting := f.traffic.during(func() { time.Sleep(3 * time.Second) })[f.name(firstEdge)]
	reads := f.traffic.during(func() {
		for i := range firstEdge {
			f.start(i)
		}
		f.within(time.Minute, "the end of the outage", f.whole)
		time.Sleep(2 * time.Second)
		for n := range subscribers {
			f.send(firstEdge, fmt.Sprint("user.", n), protocol.AckQuorum)
		}
		received.Wait()
	})[f.name(crowded)].calls[internode.Read]
	f.Logf("a waiting edge node: %+v; %d reads for %d subscribers after the outage", waiting, reads, subscribers)
	if reads > subscribers/2 {
		f.Errorf("got %d reads for %d subscribers after an outage, want none per subscriber", reads, subscribers)
	}
	return sumOf(waiting.calls)
}

// joinRoom adds the clients of one machine to the room, on a node.
func (f *fleet) joinRoom(clients, on int) {
	for n := range membersPerEdge {
		_, _, _ = f.node(on).Presence.Enter(f.Context(), presence.Entry{Topics: []string{"room"}, ID: fmt.Sprint("user-", clients, "-", n)})
	}
}

// wantRoom waits until all edge nodes list so many members, and checks their memory budgets.
func (f *fleet) wantRoom(members int) {
	f.Helper()
	edges := f.edgesUp()
	f.within(30*time.Second, fmt.Sprint(members, " members on every edge node"), func() bool {
		return !slices.ContainsFunc(edges, func(i int) bool { return f.node(i).Presence.List(f.Context(), "room", "", 0).Count != members })
	})
	remote := int64(members - members/len(edges))
	for _, i := range edges {
		if got := f.node(i).Edge.Stats().ClientMemory; got < 150*remote || got > 300*remote {
			f.Errorf("%s: got %d bytes in the budget for %d members of other nodes, want about 200 each", f.name(i), got, remote)
			return
		}
	}
}

// loseHalfOfARoom fills a room across all edge nodes and crashes half of them, whose clients move to the others.
func (f *fleet) loseHalfOfARoom() {
	edges := f.edgesUp()
	lost, left := edges[:len(edges)/2], edges[len(edges)/2:]
	filling := f.traffic.during(func() {
		for _, i := range edges {
			f.getAt(i, "/livez") // the first client starts the event loops, and with them the budget
			f.node(i).Presence.Watch(f.Context(), "room", func(*wire.PresenceChange) {})
		}
		for _, i := range edges {
			f.joinRoom(i, i)
		}
		f.wantRoom(len(edges) * membersPerEdge)
	})
	for node, u := range filling {
		if got := u.calls[internode.Members]; got > 3*len(edges) {
			f.Errorf("%s: got %d calls for members, want at most 3 per edge node", node, got)
		}
	}
	for _, i := range lost {
		f.Crash(i)
		f.vacate(i)
	}
	f.wantRoom(len(left) * membersPerEdge)
	var received sync.WaitGroup
	for n, i := range left {
		f.joinRoom(lost[n], i)
		f.receive(&received, i, "room", 1, func(*broker.Record) {})
	}
	f.wantRoom(len(edges) * membersPerEdge)
	f.within(time.Minute, "the lost nodes forgotten", f.whole)
	f.send(left[0], "room", protocol.AckQuorum)
	received.Wait()
}

func TestANodeCostsNoMoreWithFiftyEdgeNodesThanWithFive(t *testing.T) {
	var ephemeral, waiting int
	inFleet(t, 5, func(f *fleet) {
		f.startEdges(firstEdge, 5)
		ephemeral, waiting = f.ephemeralCalls(), f.callsWhileWaiting()
	})
	inFleet(t, 50, func(f *fleet) {
		f.startEdges(firstEdge, 50)
		if got := f.ephemeralCalls(); got == 0 || got > ephemeral {
			f.Errorf("ephemeral events: got %d calls, want at most the %d with five edge nodes", got, ephemeral)
		}
		if got := f.callsWhileWaiting(); got > waiting {
			f.Errorf("an edge node that waits for storage: got %d calls, want at most the %d with five", got, waiting)
		}
		f.loseHalfOfARoom()
	})
}
