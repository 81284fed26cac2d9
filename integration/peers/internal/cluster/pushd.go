package cluster

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/peers/internal/peer"
	"github.com/pushd/pushd/integration/peers/internal/rig"
	"github.com/pushd/pushd/protocol/client"
)

// PushdTrio is a cluster of three storage nodes.
type PushdTrio struct {
	System
	Seed       string              // a gossip address
	Publishers []*client.Publisher // one per node
}

// StartPushd runs three nodes and waits until each partition has its replicas and its final leader. secure may be nil.
func StartPushd(b *testing.B, v rig.Build, secure *peer.Security) *PushdTrio {
	b.Helper()
	s := &PushdTrio{System: System{Name: v.Name()}}
	var admin *client.Admin
	for i := range 3 {
		node := peer.StartAgent(b, v.Binary, peer.AgentOptions{Name: fmt.Sprint("n", i+1), Join: s.Seed, Secure: secure})
		c := node.Client(b)
		if i == 0 {
			admin, s.Seed = c.Admin(), node.Gossip
		}
		s.Processes, s.Addrs = append(s.Processes, node.Process), append(s.Addrs, node.Addr)
		p := c.Publisher()
		b.Cleanup(p.Close)
		s.Publishers = append(s.Publishers, p)
	}
	rig.Wait(b, "three replicas of each partition", func() error { return Replicated(b.Context(), admin) })
	rig.Wait(b, "evenly spread leaders", func() error { return EvenlyLed(b.Context(), admin) })
	s.Publish = PublishToPushd(s.Publishers...)
	return s
}

// PublishToPushd returns a [System.Publish].
func PublishToPushd(publishers ...*client.Publisher) func(turn, topic int) error {
	return func(turn, topic int) error {
		m := client.Event{Topic: fmt.Sprintf("bench.%d.%d", topic%Partitions, topic), Data: Payload, ContentType: "text/plain"}
		_, err := publishers[turn%len(publishers)].Publish(context.Background(), m)
		return err
	}
}

// Replicated returns nil when every partition has three voters and a leader.
func Replicated(ctx context.Context, admin *client.Admin) error {
	s, err := admin.Cluster(ctx)
	if err != nil {
		return err
	}
	if len(s.Partitions) == 0 {
		return rig.ErrNone
	}
	for _, p := range s.Partitions {
		voters := 0
		for _, r := range p.Replicas {
			if r.Voter {
				voters++
			}
		}
		if voters != 3 || p.Leader == "" {
			return fmt.Errorf("partition %d has %d voters and leader %q", p.ID, voters, p.Leader)
		}
	}
	return nil
}

// EvenlyLed returns nil once no planned transfer of leadership is left, which would count as an election.
func EvenlyLed(ctx context.Context, admin *client.Admin) error {
	s, err := admin.Cluster(ctx)
	if err != nil {
		return err
	}
	led := map[string]int{}
	for _, p := range s.Partitions {
		if led[p.Leader]++; p.Leader == "" || led[p.Leader] > (len(s.Partitions)+2)/3 {
			return fmt.Errorf("partition %d is led by %q", p.ID, p.Leader)
		}
	}
	return nil
}

// StartThree starts a cluster, and returns a client of all its nodes that outlasts slow elections.
func StartThree(b *testing.B, binary string, options func() peer.AgentOptions) (nodes []*peer.Agent, all *client.Client) {
	var servers []string
	for i := range 3 {
		o := options()
		o.Name, o.Env = fmt.Sprint("n", i+1), append(o.Env, peer.DefaultCollector)
		if i > 0 {
			o.Join = nodes[0].Gossip
		}
		node := peer.StartAgent(b, binary, o)
		nodes, servers = append(nodes, node), append(servers, "http://"+node.Addr)
	}
	all, err := client.New(client.Options{Servers: servers, MaxWait: 3 * time.Minute})
	rig.Must(b, err)
	b.Cleanup(all.Close)
	rig.Wait(b, "three replicas of each partition", func() error { return Replicated(b.Context(), all.Admin()) })
	return nodes, all
}
