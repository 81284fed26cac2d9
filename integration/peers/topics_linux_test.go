package peers

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/pushd/pushd/integration/internal/ports"
	"github.com/pushd/pushd/integration/peers/internal/peer"
	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/report"
	"github.com/pushd/pushd/integration/peers/internal/rig"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

const storedTopics = 1_000_000 // at a PUSHD_PERCENT of 100

// topicsRest is long enough for every server to drop its caches of events, and for pushd to find all topics idle.
const topicsRest = 130 * time.Second

// topicCost is what a server needs for its topics.
type topicCost struct {
	fillPeak, restartPeak float64 // MiB of anonymous memory
	restartCPU            time.Duration
	live                  func() float64 // MiB by which the restarted server's live heap exceeds that of an empty one
}

// measureIdleTopics fills each server with topics of one event, and restarts it.
func measureIdleTopics(b *testing.B) {
	n := rig.Scaled(b, storedTopics)
	names := append(rig.PerBuild(rig.Build.Name), "JetStream")
	costs := append(rig.PerBuild(func(v rig.Build) topicCost { return costInPushd(b, v.Binary, n) }), costInJetStream(b, n))
	<-time.After(topicsRest)
	var rows [][]string
	for i, c := range costs {
		rows = append(rows, []string{names[i], report.Figure(c.live() * proc.MiB / float64(n)), report.Figure(c.fillPeak), report.Figure(c.restartCPU.Seconds()), report.Figure(c.restartPeak)})
	}
	heads := []string{report.Thousands(n) + " topics", "live bytes per topic", "peak MiB while filling", "CPU seconds of a restart", "its peak MiB"}
	fmt.Printf("\n%s", report.MarkdownTable(heads, rows))
}

func costInPushd(b *testing.B, binary string, n int) (c topicCost) {
	node := startForTopics(b, binary)
	empty := node.LiveMiB(b)
	c.fillPeak = node.PeakDuring(b, func() {
		fillTopics(b, node, 0, n)
		node.AwaitIdle(b)
	})
	node.RestartGently(b)
	c.restartPeak = node.PeakDuring(b, func() { node.AwaitRecovery(b) })
	c.restartCPU = node.Clock(b)
	c.live = func() float64 {
		node.LiveMiB(b) // pooled buffers last for two collections
		return node.LiveMiB(b) - empty
	}
	_, err := node.Client(b).Admin().Topic(b.Context(), idleTopic(n-1))
	rig.Must(b, err)
	return c
}

func costInJetStream(b *testing.B, n int) (c topicCost) {
	config := peer.JetStreamNode{Name: "n1", Dir: b.TempDir(), Client: ports.TempAddr(b)}
	node := config.Start(b, proc.Loopback)
	store := jetStreamStore{peer.ConnectJetStream(b, config.Client)}
	_, err := store.CreateStream(b.Context(), jetstream.StreamConfig{
		Name: "topics", Subjects: []string{"users.*", "streams.*"}, Storage: jetstream.FileStorage, MaxAge: lasting.age, MaxMsgsPerSubject: int64(lasting.events),
	})
	rig.Must(b, err)
	empty := peer.JetStreamHeapMiB(b, node)
	c.fillPeak = node.PeakDuring(b, func() {
		for from := 0; from < n; from += topicsPerBatch {
			events := make([]client.Event, min(topicsPerBatch, n-from))
			for i := range events {
				events[i] = client.Event{Topic: idleTopic(from + i), Data: []byte(smallPayload)}
			}
			rig.Must(b, store.publish(b.Context(), events))
		}
	})
	rig.Must(b, node.Stdin.Close())
	rig.Must(b, node.Cmd.Wait())
	node = config.Start(b, proc.Loopback)
	c.restartPeak = node.PeakDuring(b, func() {
		restarted := peer.ConnectJetStream(b, config.Client)
		rig.Wait(b, "the stream", func() error {
			_, err := restarted.Stream(b.Context(), "topics")
			return err
		})
		node.AwaitIdle(b)
	})
	c.restartCPU, c.live = node.Clock(b), func() float64 { return peer.JetStreamHeapMiB(b, node) - empty }
	return c
}

// measureTopicQueries measures the CPU of requests whose cost can depend on the number of topics. Half of those match users.*.
func measureTopicQueries(b *testing.B) {
	const few = 400
	n := rig.Scaled(b, storedTopics)
	endpoint := httptest.NewServer(http.NotFoundHandler()) // no event follows the webhooks' creation
	defer endpoint.Close()
	var rows [][]string
	for _, v := range rig.Builds() {
		q := topicQueries{b: b, node: startForTopics(b, v.Binary), endpoint: endpoint.URL}
		fillTopics(b, q.node, 0, few)
		withFew := q.listWebhooks()
		fillTopics(b, q.node, few, n)
		rows = append(rows, []string{
			v.Name(), withFew, q.listWebhooks(), q.get("/v1/events?topic=users.*&after=-1"), q.getPages("/v1/topics"), q.usage(),
			q.createConsumer(), q.get("/v1/consumers/all"), // last, because the node then measures the backlog in the background
		})
		q.node.End()
	}
	fmt.Printf("\n%s", report.MarkdownTable([]string{
		"ms of CPU, " + report.Thousands(n) + " topics", "list 10 webhooks, 200 matching topics", "the same, half of all", "a first page from -1",
		"page through the topics", "usage", "create a consumer from earliest", "its status",
	}, rows))
}

// topicQueries are requests to one node. Each method returns the milliseconds of CPU that the node needs for one.
type topicQueries struct {
	b        *testing.B
	node     *peer.Agent
	endpoint string
}

// cost returns the mean CPU of at most so many calls of f. It makes no further call after a second of CPU.
func (q topicQueries) cost(most int, f func()) string {
	q.node.AwaitIdle(q.b)
	q.node.LiveMiB(q.b) // so that no collection is due
	before, calls := q.node.Clock(q.b), 0
	for ; calls < most && q.node.Clock(q.b)-before < time.Second; calls++ {
		f()
	}
	return report.Figure((q.node.Clock(q.b) - before).Seconds() * 1000 / float64(calls))
}

func (q topicQueries) get(path string) string {
	return q.cost(20, func() { q.node.Request(q.b, http.MethodGet, path, nil) })
}

func (q topicQueries) listWebhooks() string {
	admin := q.node.Client(q.b).Admin()
	for range 10 {
		hook, err := admin.AddWebhook(q.b.Context(), protocol.WebhookSpec{URL: q.endpoint, Topics: []string{"users.*"}})
		rig.Must(q.b, err)
		defer func() { rig.Must(q.b, admin.DeleteWebhook(q.b.Context(), hook.ID)) }()
	}
	return q.get("/v1/webhooks")
}

// createConsumer includes the background work that follows.
func (q topicQueries) createConsumer() string {
	return q.cost(1, func() {
		_, err := q.node.Client(q.b).Admin().PutConsumer(q.b.Context(), "all", protocol.ConsumerSpec{Topics: []string{"users.*"}, After: "earliest"})
		rig.Must(q.b, err)
		q.node.AwaitIdle(q.b)
	})
}

func (q topicQueries) getPages(path string) string {
	return q.cost(1, func() {
		for after, more := "", true; more; more = after != "" {
			var page struct{ Next string }
			rig.Must(q.b, json.Unmarshal(q.node.Request(q.b, http.MethodGet, path+"?limit=1000&after="+url.QueryEscape(after), nil), &page))
			after = page.Next
		}
	})
}

func (q topicQueries) usage() string {
	_, err := q.node.Client(q.b).Admin().Usage(q.b.Context(), "none", "", 1)
	if protocol.CodeOf(err) == protocol.UpgradePending {
		return "–"
	}
	return q.getPages("/v1/usage")
}

// topicPublisher is a node with many topics, and what its publishes have cost.
type topicPublisher struct {
	node *peer.Agent
	cpu  time.Duration
	took rig.Latencies
}

// measureTopicPublishes compares this build, and a second copy of the baseline as a control, with the baseline. The three
// nodes get the same batches in random order, so that they share the machine's noise.
func measureTopicPublishes(b *testing.B) {
	const busy, steps, batch = 1000, 5000, 100
	baseline, n := rig.RequireBaseline(b), rig.Scaled(b, storedTopics)
	base, this, control := &topicPublisher{node: startForTopics(b, baseline)}, &topicPublisher{node: startForTopics(b, rig.PushdBinary)}, &topicPublisher{node: startForTopics(b, baseline)}
	all := []*topicPublisher{base, this, control}
	for _, p := range all {
		fillTopics(b, p.node, 0, n)
	}
	var rows [][]string
	for _, topics := range []int{busy, n} {
		for _, p := range all {
			p.node.AwaitIdle(b)
			p.node.LiveMiB(b)
			p.cpu, p.took = -p.node.Clock(b), nil
		}
		for range steps {
			body := batchFor(batch, func(int) int { return rand.IntN(topics) })
			for _, i := range rand.Perm(len(all)) {
				began := time.Now()
				postAll(b, all[i].node, body)
				all[i].took = append(all[i].took, time.Since(began))
			}
		}
		for _, p := range all {
			p.node.AwaitIdle(b)
			p.cpu += p.node.Clock(b)
		}
		ratio := func(of func(*topicPublisher) float64) string {
			return fmt.Sprintf("%.2f (%.2f)", of(this)/of(base), of(control)/of(base))
		}
		rows = append(rows, []string{
			"batches to " + report.Thousands(topics) + " topics", ratio(func(p *topicPublisher) float64 { return p.cpu.Seconds() }),
			ratio(func(p *topicPublisher) float64 { return p.took.Percentile(50) }), ratio(func(p *topicPublisher) float64 { return p.took.Percentile(99) }),
		})
	}
	fmt.Printf("\n%s", report.MarkdownTable([]string{"Ratio to the baseline (control)", "CPU", "p50", "p99"}, rows))
}
