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

	"github.com/pushd/pushd/integration/peers/internal/cluster"
	"github.com/pushd/pushd/integration/peers/internal/disks"
	"github.com/pushd/pushd/integration/peers/internal/peer"
	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/report"
	"github.com/pushd/pushd/integration/peers/internal/rig"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

const (
	agingSection = "aging"

	agingPeriods  = 12
	agingPeriod   = 5 * time.Minute
	agingSamples  = 30   // of disk use and memory, per period
	agingDetails  = 5    // of those samples, the ones that force a collection: one a minute
	agingRate     = 2000 // events per second of each load
	agingAccounts = 10_000
)

// agingCluster is three nodes with 12 partitions, each on a metered disk.
type agingCluster struct {
	b      *testing.B
	nodes  []*peer.Agent
	disks  []*disks.Metered
	client *client.Client // of all nodes
}

// measureAging runs two loads on a cluster for an hour, deletes a topic every 10 seconds, and kills a node in the
// middle of each five minutes. It fails unless a subscriber gets each event once, and every node has the lasting ones.
func measureAging(b *testing.B) {
	defer proc.LetHalt()()
	c, work := startAgingCluster(b), background{b: b}
	defer work.stop()
	store, loads := pushdStore{c.client}, []writeLoad{topicPerUser, topicPerAnswer}
	stored, received := make([]atomic.Int64, len(loads)), make([]atomic.Int64, len(loads))
	var filled atomic.Int64
	rig.Must(b, store.keep(b.Context(), accounts))
	rig.Must(b, storedAccounts.run(b.Context(), store, &filled, func() bool { return filled.Load() >= agingAccounts }))
	work.start(func(stop func() bool) error { return deleteAccounts(b.Context(), retryingStore{store}, stop) })
	for i, l := range loads {
		l.rate = agingRate
		c.follow(l, &received[i])
		work.start(func(stop func() bool) error { return l.run(b.Context(), store, &stored[i], stop) })
	}
	var rows [][]string
	for period := range agingPeriods {
		rows = append(rows, c.measurePeriod(period, func() (events, payload int64) {
			first, second := stored[0].Load(), stored[1].Load()
			return first + second, first*int64(loads[0].size) + second*int64(loads[1].size)
		}))
		fmt.Println(rows[period])
	}
	work.stop()
	for i, l := range loads {
		rig.Wait(b, "the events of "+l.name, func() error { return wantCount(received[i].Load(), stored[i].Load()) })
	}
	c.wantLasting(int(stored[1].Load()))
	if !b.Failed() {
		heads := []string{"Minutes", "events per second", "bytes written per byte of payload", "MiB of lasting events", "peak MiB on disk", "peak MiB of live heap", "peak MiB resident"}
		footer := fmt.Sprintf("\nPer node. One run, in which all %s events arrived once.\n", report.Thousands(int(stored[0].Load()+stored[1].Load())))
		report.WriteSection(b, agingSection, report.MarkdownTable(heads, rows)+footer)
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
	c.nodes, c.client = cluster.StartThree(b, rig.PushdBinary, func() peer.AgentOptions {
		disk := disks.NewMetered(b, meteredGiB)
		c.disks = append(c.disks, disk)
		return peer.AgentOptions{DataDir: filepath.Join(disk.Dir, "data"), Flags: []string{"--partitions", "12"}}
	})
	return c
}

// follow sets the retention of a load, and counts its events until the benchmark ends. A gap or a repeat fails that.
func (c *agingCluster) follow(l writeLoad, received *atomic.Int64) {
	var patterns []string
	for _, k := range l.kept {
		rig.Must(c.b, pushdStore{c.client}.keep(c.b.Context(), k))
		patterns = append(patterns, k.prefix+".*")
	}
	sub, err := c.client.Subscribe(c.b.Context(), client.SubscribeOptions{Topics: patterns, After: "earliest"})
	rig.Must(c.b, err)
	reading := background{b: c.b}
	c.b.Cleanup(reading.stop)
	reading.startUntilEnd(func() error {
		defer sub.Close()
		return countOnce(c.b.Context(), sub, received)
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
func (c *agingCluster) measurePeriod(period int, stored func() (events, payload int64)) []string {
	written := func() (sum int64) {
		for _, disk := range c.disks {
			sum += disk.Written()
		}
		return sum
	}
	began, writtenBefore, minutes := time.Now(), written(), int(agingPeriod.Minutes())
	eventsBefore, payloadBefore := stored()
	var used, live, resident float64
	tick := time.NewTicker(time.Duration(rig.Scaled(c.b, int(agingPeriod/agingSamples))))
	defer tick.Stop()
	for sample := 1; sample <= agingSamples; sample++ {
		<-tick.C
		for i, node := range c.nodes {
			used, resident = max(used, float64(c.disks[i].Used())/proc.MiB), max(resident, node.StatusMiB(c.b, "VmRSS"))
			if sample%(agingSamples/agingDetails) == 0 {
				live = max(live, node.PrintUsage(c.b, period*minutes+sample*minutes/agingSamples))
			}
		}
		if sample == agingSamples/2 {
			c.nodes[period%len(c.nodes)].Restart(c.b)
		}
	}
	events, payload := stored()
	rate := float64(events-eventsBefore) / time.Since(began).Seconds()
	perByte := float64(written()-writtenBefore) / float64(payload-payloadBefore) / float64(len(c.nodes))
	return []string{
		fmt.Sprintf("%d–%d", period*minutes, (period+1)*minutes),
		report.Figure(rate), report.Figure(perByte), report.Figure(c.lastingMiB()), report.Figure(used), report.Figure(live), report.Figure(resident),
	}
}

// lastingMiB returns the size of the retained events that do not expire during the run.
func (c *agingCluster) lastingMiB() (sum float64) {
	const topicsOfEach = 1000
	for _, k := range []keptAs{lasting, accounts} {
		var list protocol.TopicList
		rig.Wait(c.b, "the topics of "+k.prefix, func() (err error) {
			list, err = c.client.Admin().Topics(c.b.Context(), k.prefix+".", "", topicsOfEach)
			return err
		})
		for _, topic := range list.Topics {
			sum += float64(topic.Bytes) / proc.MiB
		}
	}
	return sum
}

// wantLasting checks that each node has the lasting events among the first n of topicPerAnswer.
func (c *agingCluster) wantLasting(n int) {
	want := int64((n + lastingEvery - 1) / lastingEvery)
	for _, node := range c.nodes {
		reader := node.Client(c.b)
		rig.Wait(c.b, "the lasting events of "+node.Name, func() error {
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
