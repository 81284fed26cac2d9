//go:build release

package releases

import (
	"fmt"
	"hash/crc32"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/pushd/pushd/integration/internal/aged"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

const tenants = 10

// tenantTopic returns the name of topic n. Names come in a random order.
func tenantTopic(n int) string {
	return fmt.Sprintf("t.%d.%08x-%d", n%tenants, crc32.ChecksumIEEE(fmt.Append(nil, n)), n)
}

// manyTopics is a cluster's idle topics, which a publisher wakes one after the other.
type manyTopics struct {
	t      *testing.T
	client *client.Client
	count  int
	woken  atomic.Int64 // events beyond the first of each topic
}

// publish stores an event in each of n topics from a number on, and checks their offsets.
func (m *manyTopics) publish(from, n int) error {
	events := make([]client.Event, n)
	for i := range events {
		events[i] = client.Event{Topic: tenantTopic((from + i) % m.count), Data: []byte("1")}
	}
	results, err := m.client.PublishBatch(m.t.Context(), events)
	for i := 0; err == nil && i < n; i++ {
		if got, want := results[i].Offset, uint64(1+(from+i)/m.count); got != want {
			err = fmt.Errorf("%s: got the offset %d, want %d", events[i].Topic, got, want)
		}
	}
	return err
}

// wake is a [harness.Load] that continues through the topics.
func (m *manyTopics) wake([]client.Event) error {
	const batch = 10
	err := m.publish(m.count+int(m.woken.Load()), batch)
	m.woken.Add(batch)
	return err
}

// usageOn returns the totals of the tenants according to one node.
func (m *manyTopics) usageOn(p *harness.Process) (topics, events uint64) {
	admin := harness.NewTestClient(m.t, []*harness.Process{p}, 0).Admin()
	p.WaitUpTo(harness.SlowWithin, "the usage", func() error {
		topics, events = 0, 0
		for after, more := "", true; more; more = after != "" {
			page, err := admin.Usage(m.t.Context(), "t.", after, 0)
			if err != nil {
				return err
			}
			for _, row := range page.Usage {
				topics, events = topics+row.Topics, events+row.Events
			}
			after = page.Next
		}
		return nil
	})
	return topics, events
}

// The cluster has 100,000 topics, or a million with PUSHD_CHAOS=long. One node is rolled back once.
func TestAClusterWithManyTopicsIsUpgradedAndSplitUnderLoad(t *testing.T) {
	nodes := aged.StartRelease(t, aged.Latest(), "")
	release, m := nodes[0].Program, &manyTopics{t: t, client: harness.NewTestClient(t, nodes, 0), count: 100_000}
	if harness.LongChaos() {
		m.count = 1_000_000
	}
	for from := 0; from < m.count; from += protocol.MaxBatchEvents {
		if err := m.publish(from, protocol.MaxBatchEvents); err != nil {
			t.Fatal(err)
		}
	}
	waking := harness.NewLoad(t)
	waking.Publish("woken", 1, m.wake)
	steps := slices.Concat(nodes[:1], nodes[:1], nodes)
	harness.RollUnderLoad(t, nodes, steps, func(step int, p *harness.Process) {
		if p.Program = harness.Binary; step == 1 {
			p.Program = release
		}
		harness.ServeAll([]*harness.Process{p})
		p.WaitWhole(len(nodes))
		if step == len(steps)-1 {
			m.split(p)
		}
	})
	waking.Stop()
	t.Logf("%d events woke a topic, the slowest in %v", m.woken.Load(), waking.Worst)

	for _, p := range nodes {
		p.Kill()
	}
	harness.ServeAll(nodes)
	for _, p := range nodes {
		if topics, events := m.usageOn(p); topics != uint64(m.count) || events != topics+uint64(m.woken.Load()) {
			t.Errorf("%s: got %d topics with %d events, want %d with %d more", p.Name, topics, events, m.count, m.woken.Load())
		}
		for n := 0; n < m.count; n += m.count / 50 {
			if got := p.Page("topic=" + tenantTopic(n) + "&after=earliest&wait=20s"); len(got.Events) == 0 || got.Events[0].Offset != 1 {
				t.Errorf("%s: got %+v, want the first event of %s", p.Name, got, tenantTopic(n))
			}
		}
	}
}

// split doubles the partitions. The usage must have every topic once, meanwhile too.
func (m *manyTopics) split(p *harness.Process) {
	p.BeginSplit(aged.Partitions)
	for range 3 {
		if topics, _ := m.usageOn(p); topics != uint64(m.count) {
			m.t.Errorf("during the split: got %d topics, want %d", topics, m.count)
		}
	}
	p.WaitSplit(aged.Partitions)
}
