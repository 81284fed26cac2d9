package peers

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

const (
	agingSection = "aging"

	agingPeriods  = 6
	agingPeriod   = 5 * time.Minute
	agingSamples  = 30   // of disk use and memory, per period
	agingRate     = 2000 // events per second of each load
	agingAccounts = 10_000
)

// agingCluster is three nodes with 12 partitions, each on a metered disk.
type agingCluster struct {
	b      *testing.B
	nodes  []*agent
	disks  []*meteredDisk
	client *client.Client // of all nodes
}

// measureAging runs two loads on a cluster for 30 minutes, deletes a topic every 10 seconds, and kills a node in the
// middle of each five minutes. It fails unless a subscriber gets each event once, and every node has the lasting ones.
func measureAging(b *testing.B) {
	c, work := startAgingCluster(b), background{b: b}
	defer work.stop()
	store, loads := pushdStore{c.client}, []writeLoad{topicPerUser, topicPerAnswer}
	stored, received := make([]atomic.Int64, len(loads)), make([]atomic.Int64, len(loads))
	var filled atomic.Int64
	must(b, store.keep(b.Context(), accounts))
	must(b, storedAccounts.run(b.Context(), store, &filled, func() bool { return filled.Load() >= agingAccounts }))
	work.start(func(stop func() bool) error { return deleteAccounts(b.Context(), retryingStore{store}, stop) })
	for i, l := range loads {
		l.rate = agingRate
		c.follow(l, &received[i])
		work.start(func(stop func() bool) error { return l.run(b.Context(), store, &stored[i], stop) })
	}
	var rows [][]string
	for period := range agingPeriods {
		rows = append(rows, c.measurePeriod(period, func() int64 {
			return stored[0].Load()*int64(loads[0].size) + stored[1].Load()*int64(loads[1].size)
		}))
		fmt.Println(rows[period])
	}
	work.stop()
	for i, l := range loads {
		wait(b, "the events of "+l.name, func() error { return wantCount(received[i].Load(), stored[i].Load()) })
	}
	c.wantLasting(int(stored[1].Load()))
	if !b.Failed() {
		heads := []string{"Minutes", "bytes written per byte of payload", "peak MiB on disk", "peak MiB resident"}
		footer := fmt.Sprintf("\nPer node. One run, in which all %s events arrived once.\n", thousands(int(stored[0].Load()+stored[1].Load())))
		writeSection(b, agingSection, markdownTable(heads, rows)+footer)
	}
}

// retryingStore repeats a deletion, which can fail during an election.
type retryingStore struct{ pushdStore }

func (s retryingStore) remove(ctx context.Context, topic string) error {
	deadline := time.Now().Add(time.Minute)
	for {
		err := s.pushdStore.remove(ctx, topic)
		problem, ok := errors.AsType[*protocol.Error](err)
		if ok && problem.Code == protocol.NoSuchTopic { // the response to an earlier attempt was lost
			return nil
		}
		if err == nil || time.Now().After(deadline) {
			return err
		}
		<-time.After(time.Second)
	}
}

func wantCount(got, want int64) error {
	if got != want {
		return fmt.Errorf("got %d events, want %d", got, want)
	}
	return nil
}

func startAgingCluster(b *testing.B) *agingCluster {
	c := &agingCluster{b: b}
	var servers []string
	for i := range 3 {
		disk := newMeteredDisk(b, meteredGiB)
		o := agentOptions{name: fmt.Sprint("n", i+1), dataDir: filepath.Join(disk.dir, "data"), flags: []string{"--partitions", "12"}}
		if i > 0 {
			o.join = c.nodes[0].gossip
		}
		node := startAgent(b, pushdBinary, o)
		c.nodes, c.disks, servers = append(c.nodes, node), append(c.disks, disk), append(servers, "http://"+node.addr)
	}
	var err error
	c.client, err = client.New(client.Options{Servers: servers})
	must(b, err)
	b.Cleanup(c.client.Close)
	wait(b, "three replicas of each partition", func() error { return replicated(b.Context(), c.client.Admin()) })
	return c
}

// follow sets the retention of a load, and counts its events until the benchmark ends. A gap or a repeat fails that.
func (c *agingCluster) follow(l writeLoad, received *atomic.Int64) {
	var patterns []string
	for _, k := range l.kept {
		must(c.b, pushdStore{c.client}.keep(c.b.Context(), k))
		patterns = append(patterns, k.prefix+".*")
	}
	sub, err := c.client.Subscribe(c.b.Context(), client.SubscribeOptions{Topics: patterns, After: "earliest"})
	must(c.b, err)
	reading := background{b: c.b}
	c.b.Cleanup(reading.stop)
	reading.start(func(func() bool) error {
		defer sub.Close()
		err := countOnce(c.b.Context(), sub, received)
		if c.b.Context().Err() != nil {
			return nil
		}
		return err
	})
}

func countOnce(ctx context.Context, sub *client.Subscription, received *atomic.Int64) error {
	var seen []bool
	for {
		e, err := sub.Next(ctx)
		if err != nil {
			return err
		}
		n, err := strconv.Atoi(string(bytes.TrimSpace(e.Data)))
		if err != nil {
			return err
		}
		seen = append(seen, make([]bool, max(0, n+1-len(seen)))...)
		if seen[n] {
			return fmt.Errorf("got event %d of %s twice", n, e.Topic)
		}
		seen[n] = true
		received.Add(1)
	}
}

// measurePeriod returns the row of one period, in the middle of which it kills and restarts a node.
func (c *agingCluster) measurePeriod(period int, payload func() int64) []string {
	written := func() (sum int64) {
		for _, disk := range c.disks {
			sum += disk.written()
		}
		return sum
	}
	writtenBefore, payloadBefore := written(), payload()
	var used, resident int64
	for sample := range agingSamples {
		pause(c.b, agingPeriod/agingSamples)
		for i, node := range c.nodes {
			used, resident = max(used, c.disks[i].used()), max(resident, int64(node.residentBytes(c.b)))
		}
		if node := c.nodes[period%len(c.nodes)]; sample == agingSamples/2 {
			node.end()
			node.process = startProcess(c.b, nil, node.cmd.Path, node.cmd.Args[1:]...)
		}
	}
	perByte := float64(written()-writtenBefore) / float64(payload()-payloadBefore) / float64(len(c.nodes))
	minutes := int(agingPeriod.Minutes())
	return []string{fmt.Sprintf("%d–%d", period*minutes, (period+1)*minutes), figure(perByte), figure(float64(used >> 20)), figure(float64(resident >> 20))}
}

// wantLasting checks that each node has the lasting events among the first n of topicPerAnswer.
func (c *agingCluster) wantLasting(n int) {
	want := int64((n + lastingEvery - 1) / lastingEvery)
	for _, node := range c.nodes {
		reader := node.client(c.b)
		wait(c.b, "the lasting events of "+node.name, func() error {
			var got int64
			for page := (client.Page{Cursor: "earliest"}); !page.UpToDate; got += int64(len(page.Events)) {
				var err error
				page, err = reader.History(c.b.Context(), []string{lasting.prefix + ".*"}, page.Cursor, 1000)
				if err != nil {
					return err
				}
			}
			return wantCount(got, want)
		})
	}
}
