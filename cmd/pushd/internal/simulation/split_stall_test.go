package simulation

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/nemesis"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

func TestASplitThatWaitsForAHungDiskPausesNoDeliveries(t *testing.T) {
	onRentedDisks(t, 1, func(s rentedSite) {
		const parent = 0 // it splits first
		leader := slices.IndexFunc([]int{0, 1, 2}, func(i int) bool {
			r, _ := s.node(i).probe().Replica(parent)
			return r.IsLeader()
		})
		n, hung, topic := s.node(leader), (leader+1)%s.storage, "jobs"
		for i := 0; n.Catalog.Current().PartitionOf(topic) != parent; i++ {
			topic = fmt.Sprint("jobs.", i)
		}
		c := s.adminAt(leader)
		defer c.Close()
		_, err := c.Admin().PutConsumer(s.Context(), "worker", protocol.ConsumerSpec{Topics: []string{topic}})
		s.wrong(err)
		_, err = n.Control.Split(s.Context(), protocol.SplitRequest{Partitions: 2 * s.partitions})
		s.wrong(err)
		s.DelaySyncs(hung, nemesis.Forever)

		for i := range 10 {
			time.Sleep(time.Second)
			s.wrong(s.publishAt(leader, topic, fmt.Sprint(i)))
			began := time.Now()
			pulled, err := c.Pull(s.Context(), "worker", client.PullOptions{Lease: time.Hour})
			if took := time.Since(began); err != nil || len(pulled.Events) != 1 || took > 5*time.Second {
				s.Fatalf("pull %d: got %d events and %v after %v, want one", i+1, len(pulled.Events), err, took)
			}
		}
		s.DelaySyncs(hung, 0)
		s.within(2*time.Minute, "the split", func() bool { return len(n.Catalog.Current().Partitions) == 2*s.partitions })
	})
}
