package peers

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/peers/internal/cluster"
	"github.com/pushd/pushd/integration/peers/internal/peer"
	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/report"
	"github.com/pushd/pushd/integration/peers/internal/rig"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

const bufferPartitions = 12

// bufferLoad is a load that smaller buffers could slow down. In each step, it publishes a batch and reads one.
type bufferLoad struct {
	name               string
	steps, batch, size int
	busy               int  // partitions that the steps take in turn; the others get an occasional event
	edge               bool // the subscriber is on an edge node
	lag                int  // steps by which a reader of the history lags; 0: a subscriber reads
	restart            bool // a follower is down for a tenth of the steps
}

var bufferLoads = []bufferLoad{
	{name: "one busy partition", steps: 2000, batch: 20, size: 1000, busy: 1},
	{name: "an edge node", steps: 2000, batch: 20, size: 1000, busy: 1, edge: true},
	{name: "a reader 3 MB behind", steps: 2000, batch: 20, size: 1000, busy: 1, lag: 150},
	{name: "a restarted follower", steps: 2000, batch: 15, size: 1000, busy: 1, restart: true},
	{name: "1 MiB and an edge node", steps: 200, batch: 1, size: proc.MiB, busy: 1, edge: true},
	{name: "all busy and a reader 24 MB behind", steps: 3000, batch: 20, size: 1000, busy: bufferPartitions, lag: 1200},
	{name: "all busy with 1 MiB and an edge node", steps: 200, batch: 1, size: proc.MiB, busy: bufferPartitions, edge: true},
}

// measureBufferCosts compares this build, and a second copy of the baseline as a control, with the baseline. The three
// clusters take each step in random order, so that they share the machine's noise.
func measureBufferCosts(b *testing.B) {
	baseline := rig.RequireBaseline(b)
	var rows [][]string
	for _, l := range bufferLoads {
		b.Run(l.name, func(b *testing.B) {
			base, this, control := l.start(b, baseline), l.start(b, rig.PushdBinary), l.start(b, baseline)
			l.run([]*bufferCluster{base, this, control})
			row := []string{l.name}
			for _, of := range []func(*bufferCluster) float64{
				func(c *bufferCluster) float64 { return c.cpu.Seconds() },
				func(c *bufferCluster) float64 { return c.took.Percentile(50) },
				func(c *bufferCluster) float64 { return c.took.Percentile(99) },
			} {
				row = append(row, fmt.Sprintf("%.2f (%.2f)", of(this)/of(base), of(control)/of(base)))
			}
			fmt.Println(row, "baseline's CPU:", base.cpu)
			rows = append(rows, row)
		})
	}
	fmt.Printf("\n%s", report.MarkdownTable([]string{"Ratio to the baseline (control)", "CPU", "p50", "p99"}, rows))
}

func (l bufferLoad) run(clusters []*bufferCluster) {
	for _, c := range clusters {
		c.fill()
	}
	for _, c := range clusters {
		c.cpu = -clockOfAll(c.b, c.nodes)
	}
	for step := range l.steps {
		for _, i := range rand.Perm(len(clusters)) {
			clusters[i].step(step)
		}
	}
	for _, c := range clusters {
		c.cpu += clockOfAll(c.b, c.nodes)
	}
}

// bufferCluster is a cluster under a [bufferLoad].
type bufferCluster struct {
	bufferLoad
	b               *testing.B
	nodes           []*peer.Agent
	leader          *client.Client // of the first partition
	follower        *peer.Agent
	topics, cursors [bufferPartitions]string
	sub             *client.Subscription // to all topics, unless the reader lags

	cpu  time.Duration
	took rig.Latencies
}

func (l bufferLoad) start(b *testing.B, binary string) *bufferCluster {
	nodes, all := cluster.StartThree(b, binary, func() peer.AgentOptions {
		return peer.AgentOptions{Flags: []string{"--partitions", fmt.Sprint(bufferPartitions)}}
	})
	c := &bufferCluster{bufferLoad: l, b: b, nodes: nodes}
	for n := 0; slices.Contains(c.topics[:], ""); n++ {
		topic := fmt.Sprint("t.", n)
		_, err := all.Publish(b.Context(), topic, []byte("1"))
		rig.Must(b, err)
		rig.Wait(b, topic, func() error {
			info, err := all.Admin().Topic(b.Context(), topic)
			if err == nil {
				c.topics[info.Partition] = topic
			}
			return err
		})
	}
	if l.edge {
		o := peer.AgentOptions{Name: "e1", Join: nodes[0].Gossip, Env: []string{peer.DefaultCollector}, Flags: []string{"--role", "edge"}}
		c.nodes = append(c.nodes, peer.StartAgent(b, binary, o))
	}
	return c
}

// findLeader waits until the leaderships are spread evenly, so that they stay where they are.
func (c *bufferCluster) findLeader() {
	var status protocol.ClusterStatus
	rig.Wait(c.b, "evenly spread leaders", func() error {
		err := rig.GetJSON("http://"+c.nodes[0].Addr+"/v1/cluster", &status)
		led := map[string]int{}
		for _, p := range status.Partitions {
			led[p.Leader]++
			if p.Leader == "" || led[p.Leader] > bufferPartitions/3 {
				return rig.ErrNone
			}
		}
		return err
	})
	i := slices.IndexFunc(c.nodes, func(a *peer.Agent) bool { return a.Name == status.Partitions[0].Leader })
	c.leader, c.follower = c.nodes[i].Client(c.b), c.nodes[(i+1)%3]
}

// fill connects the reader, and fills the buffers of every partition.
func (c *bufferCluster) fill() {
	c.findLeader()
	reader := c.leader
	if c.edge {
		reader = c.nodes[3].Client(c.b)
	}
	if c.lag == 0 {
		var err error
		c.sub, err = reader.Subscribe(c.b.Context(), client.SubscribeOptions{Topics: c.topics[:], After: "earliest"})
		rig.Must(c.b, err)
		c.b.Cleanup(func() { c.sub.Close() })
		c.receive(bufferPartitions)
	}
	for partition, topic := range c.topics {
		for range 8 {
			c.publish(partition, 16, 32<<10)
		}
		page, err := reader.History(c.b.Context(), []string{topic}, "-1", 1)
		rig.Must(c.b, err)
		c.cursors[partition] = page.Cursor
	}
}

// publish returns once the subscriber, if there is one, has the events.
func (c *bufferCluster) publish(partition, events, size int) {
	l := writeLoad{size: size, rate: events * batchesPerSecond, topic: func(int) string { return c.topics[partition] }}
	rig.Must(c.b, pushdStore{c.leader}.publish(c.b.Context(), l.batch(0)))
	if c.sub != nil {
		c.receive(events)
	}
}

func (c *bufferCluster) receive(events int) {
	for range events {
		_, err := c.sub.Next(c.b.Context())
		rig.Must(c.b, err)
	}
}

func (c *bufferCluster) step(n int) {
	switch {
	case c.restart && n == c.steps*3/10:
		c.cpu += c.follower.Clock(c.b)
		c.follower.End()
	case c.restart && n == c.steps*4/10:
		c.follower.Restart(c.b)
	case c.busy < bufferPartitions && n%10 == 0:
		c.publish(c.busy+n/10%(bufferPartitions-c.busy), 1, 200)
	}
	began, partition := time.Now(), n%c.busy
	c.publish(partition, c.batch, c.size)
	if n < c.lag {
		return
	}
	if c.lag > 0 {
		page, err := c.leader.History(c.b.Context(), []string{c.topics[partition]}, c.cursors[partition], c.batch)
		rig.Must(c.b, err)
		rig.Must(c.b, wantCount(int64(len(page.Events)), int64(c.batch)))
		c.cursors[partition] = page.Cursor
	}
	c.took = append(c.took, time.Since(began))
}
