package peers

import (
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/peers/internal/peer"
	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/report"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

const webhookIsolationSection = "webhooks-isolation"

// BenchmarkWebhookIsolation measures what many or slow endpoints cost everyone else, on one node with default limits.
func BenchmarkWebhookIsolation(b *testing.B) {
	runOverloads(b, webhookIsolationSection, []overload{
		{"slow", "1,000 endpoints, of which 400 respond after 5 s", runSlowEndpoints},
		{"burst", "10,000 endpoints", runWebhookBurst},
	})
}

// runSlowEndpoints reports two phases, because a node needs time to learn which endpoints are slow.
func runSlowEndpoints(t *trial) {
	const phase = 10 * time.Second
	hosts, interval := t.scaled(1000), time.Second/time.Duration(t.scaled(300))
	delay := func(host int) time.Duration {
		if host%5 < 2 {
			return slowResponse
		}
		return 0
	}
	to := startEndpoints(t.B)
	node := t.start(to.agentOptions())
	to.register(node, hosts, delay)

	p, began, healthy := newBulkPublisher(t, node, hosts), time.Now(), 0
	var (
		wg    sync.WaitGroup
		tails [2]report.Tail
	)
	publish := func(i int) {
		due := began.Add(time.Duration(i) * interval)
		time.Sleep(time.Until(due))
		if delay(i%hosts) == 0 {
			healthy++
		}
		wg.Go(func() {
			if err := p.publish(i, 1, stampedPayload(due)); err != nil {
				t.Error(err)
			}
		})
	}
	perPhase := int(phase / interval)
	for n := range tails {
		tails[n].Noise.Watch(t.B, t.TempDir(), []*proc.Process{node.Process}, func() {
			for i := range perPhase {
				publish(n*perPhase + i)
			}
		})
	}
	wg.Wait()
	for _, a := range to.await(healthy) {
		in := &tails[a.Due.Sub(began)/phase]
		in.Took = append(in.Took, a.At.Sub(a.Due))
	}
	t.report("healthy endpoints' p99 in the first 10 s", "%s", tails[0])
	t.report("the same in the next 10 s", "%s", tails[1])
}

func runWebhookBurst(t *trial) {
	const settling, idling = 2 * time.Second, 5 * time.Second
	hosts, to := t.scaled(maxEndpoints), startEndpoints(t.B)
	node := t.start(to.agentOptions())
	to.register(node, hosts, func(int) time.Duration { return 0 })
	time.Sleep(settling)
	before := node.Clock(t.B)
	time.Sleep(idling)
	t.report("CPU while all are idle", "%s%% of a core", report.Figure(100*(node.Clock(t.B)-before).Seconds()/idling.Seconds()))

	others := t.beside([]*peer.Agent{node}, func() {
		began := time.Now()
		publishToHosts(t, hosts, hosts)
		t.report("a burst of one event each, over new connections", "%s s", report.Figure(to.await(hosts)[hosts-1].At.Sub(began).Seconds()))
	})
	t.report("other users' p99 meanwhile", "%s", others)
	files, err := node.OpenFiles()
	rig.Must(t.B, err)
	t.report("open files and memory afterwards", "%s; %d MiB", report.Thousands(files), node.ProportionalBytes(t.B)>>20)
}
