//go:build ci

package bench

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/proxy"
	"github.com/pushd/pushd/protocol"
)

const (
	availabilityFaults = 30
	faultFor           = 2 * time.Second
	zoneLostFor        = 10 * time.Second
)

// zonedCluster is six storage nodes in three zones, and two edge nodes behind the generated HAProxy file.
type zonedCluster struct {
	storage, edges []*harness.Process // the first letter of a storage node's name is its zone
	front          *harness.Process
}

// BenchmarkAvailability publishes without ids or retries through faults, and reports the slowest publish of each phase.
// It fails if a publish fails, or is not stored exactly once.
func BenchmarkAvailability(b *testing.B) {
	c := startZonedCluster(b)
	load := startPlainLoad(b, c.front)
	chance := rand.New(rand.NewPCG(1, 1))
	for i := range availabilityFaults {
		if leader := c.anyLeader(chance); i%2 == 0 {
			load.enter("kill")
			leader.Kill()
			<-time.After(faultFor)
			leader.Serve()
		} else {
			load.enter("freeze")
			leader.Send(syscall.SIGSTOP)
			<-time.After(faultFor)
			leader.Send(syscall.SIGCONT)
		}
		c.waitCalm()
	}

	load.enter("restart")
	for _, p := range slices.Concat(c.storage, c.edges) {
		p.Stop()
		p.Serve()
		c.waitCalm()
		<-time.After(faultFor) // HAProxy checks a node once a second
	}

	load.enter("replacement")
	c.named("c1").Kill()
	c.front.WaitFor("the replacement of c1", func() bool {
		s, err := c.front.Status()
		return err == nil && isReplaced(s, "c1")
	})

	load.enter("zone")
	c.named("a1").Kill()
	c.named("a2").Kill()
	<-time.After(zoneLostFor)
	load.finish()
}

func startZonedCluster(b *testing.B) *zonedCluster {
	c := &zonedCluster{}
	var join []string
	for _, name := range []string{"a1", "b1", "c1", "a2", "b2", "c2"} {
		args := []string{"--zone", name[:1], "--partitions", "6", "--replace-after", "20s"}
		c.storage = append(c.storage, harness.StartNode(b, name, slices.Concat(join, args)...))
		join = []string{"join", c.storage[0].Gossip}
	}
	for _, name := range []string{"e1", "e2"} {
		c.edges = append(c.edges, harness.StartNode(b, name, slices.Concat(join, []string{"--role", "edge"})...))
	}
	c.front = proxy.StartGeneratedHAProxy(b, c.edges)
	c.front.WaitReplicas(3)
	harness.Printed(b, "partitions", "rebalance", "--server", c.front.URL(""))
	c.waitCalm()
	return c
}

func (c *zonedCluster) named(name string) *harness.Process {
	return c.storage[slices.IndexFunc(c.storage, func(p *harness.Process) bool { return p.Name == name })]
}

// anyLeader returns the leader of a random partition.
func (c *zonedCluster) anyLeader(chance *rand.Rand) *harness.Process {
	partitions := c.waitCalm().Partitions
	return c.named(partitions[chance.IntN(len(partitions))].Leader)
}

// waitCalm returns a status without problems, warnings or elections.
func (c *zonedCluster) waitCalm() (s protocol.ClusterStatus) {
	c.front.Wait("a healthy cluster", func() (err error) {
		s, err = c.front.Status()
		electing := slices.ContainsFunc(s.Partitions, func(p protocol.PartitionStatus) bool { return p.Leader == "" })
		if err == nil && (electing || s.Health.Status != protocol.ClusterHealthy || len(s.Health.Warnings) > 0) {
			err = fmt.Errorf("got %+v", s.Health)
		}
		return err
	})
	return s
}

// isReplaced reports whether a node has no vote left, in a partition or the catalog.
func isReplaced(s protocol.ClusterStatus, name string) bool {
	replicas := s.Meta.Replicas
	for _, p := range s.Partitions {
		replicas = append(replicas, p.Replicas...)
	}
	return !slices.ContainsFunc(replicas, func(r protocol.ReplicaStatus) bool { return r.Node == name && r.Voter })
}
