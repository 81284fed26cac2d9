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
	n := scaled(b, storedTopics)
	names := append(perBuild(build.name), "JetStream")
	costs := append(perBuild(func(v build) topicCost { return costInPushd(b, v.binary, n) }), costInJetStream(b, n))
	<-time.After(topicsRest)
	var rows [][]string
	for i, c := range costs {
		rows = append(rows, []string{names[i], figure(c.live() * mebibyte / float64(n)), figure(c.fillPeak), figure(c.restartCPU.Seconds()), figure(c.restartPeak)})
	}
	heads := []string{thousands(n) + " topics", "live bytes per topic", "peak MiB while filling", "CPU seconds of a restart", "its peak MiB"}
	fmt.Printf("\n%s", markdownTable(heads, rows))
}

func costInPushd(b *testing.B, binary string, n int) (c topicCost) {
	node := startForTopics(b, binary)
	empty := node.liveMiB(b)
	c.fillPeak = node.peakDuring(b, func() {
		node.fillTopics(b, 0, n)
		node.awaitIdle(b)
	})
	node.restartGently(b)
	c.restartPeak = node.peakDuring(b, func() { node.awaitRecovery(b) })
	c.restartCPU = node.clock(b)
	c.live = func() float64 {
		node.liveMiB(b) // pooled buffers last for two collections
		return node.liveMiB(b) - empty
	}
	_, err := node.client(b).Admin().Topic(b.Context(), idleTopic(n-1))
	must(b, err)
	return c
}

func costInJetStream(b *testing.B, n int) (c topicCost) {
	config := jetStreamNode{Name: "n1", Dir: b.TempDir(), Client: ports.TempAddr(b)}
	node := config.start(b, loopback)
	store := jetStreamStore{connectJetStream(b, config.Client)}
	_, err := store.CreateStream(b.Context(), jetstream.StreamConfig{
		Name: "topics", Subjects: []string{"users.*", "streams.*"}, Storage: jetstream.FileStorage, MaxAge: lasting.age, MaxMsgsPerSubject: int64(lasting.events),
	})
	must(b, err)
	empty := node.jetStreamHeapMiB(b)
	c.fillPeak = node.peakDuring(b, func() {
		for from := 0; from < n; from += topicsPerBatch {
			events := make([]client.Event, min(topicsPerBatch, n-from))
			for i := range events {
				events[i] = client.Event{Topic: idleTopic(from + i), Data: []byte(smallPayload)}
			}
			must(b, store.publish(b.Context(), events))
		}
	})
	must(b, node.stdin.Close())
	must(b, node.cmd.Wait())
	node = config.start(b, loopback)
	c.restartPeak = node.peakDuring(b, func() {
		restarted := connectJetStream(b, config.Client)
		wait(b, "the stream", func() error {
			_, err := restarted.Stream(b.Context(), "topics")
			return err
		})
		node.awaitIdle(b)
	})
	c.restartCPU, c.live = node.clock(b), func() float64 { return node.jetStreamHeapMiB(b) - empty }
	return c
}

// measureTopicQueries measures the CPU of requests whose cost can depend on the number of topics. Half of those match users.*.
func measureTopicQueries(b *testing.B) {
	const few = 400
	n := scaled(b, storedTopics)
	endpoint := httptest.NewServer(http.NotFoundHandler()) // no event follows the webhooks' creation
	defer endpoint.Close()
	var rows [][]string
	for _, v := range builds() {
		q := topicQueries{b: b, node: startForTopics(b, v.binary), endpoint: endpoint.URL}
		q.node.fillTopics(b, 0, few)
		withFew := q.listWebhooks()
		q.node.fillTopics(b, few, n)
		rows = append(rows, []string{
			v.name(), withFew, q.listWebhooks(), q.get("/v1/events?topic=users.*&after=-1"), q.getPages("/v1/topics"), q.usage(),
			q.createConsumer(), q.get("/v1/consumers/all"), // last, because the node then measures the backlog in the background
		})
		q.node.end()
	}
	fmt.Printf("\n%s", markdownTable([]string{
		"ms of CPU, " + thousands(n) + " topics", "list 10 webhooks, 200 matching topics", "the same, half of all", "a first page from -1",
		"page through the topics", "usage", "create a consumer from earliest", "its status",
	}, rows))
}

// topicQueries are requests to one node. Each method returns the milliseconds of CPU that the node needs for one.
type topicQueries struct {
	b        *testing.B
	node     *agent
	endpoint string
}

// cost returns the mean CPU of at most so many calls of f. It makes no further call after a second of CPU.
func (q topicQueries) cost(most int, f func()) string {
	q.node.awaitIdle(q.b)
	q.node.liveMiB(q.b) // so that no collection is due
	before, calls := q.node.clock(q.b), 0
	for ; calls < most && q.node.clock(q.b)-before < time.Second; calls++ {
		f()
	}
	return figure((q.node.clock(q.b) - before).Seconds() * 1000 / float64(calls))
}

func (q topicQueries) get(path string) string {
	return q.cost(20, func() { q.node.request(q.b, http.MethodGet, path, nil) })
}

func (q topicQueries) listWebhooks() string {
	admin := q.node.client(q.b).Admin()
	for range 10 {
		hook, err := admin.AddWebhook(q.b.Context(), protocol.WebhookSpec{URL: q.endpoint, Topics: []string{"users.*"}})
		must(q.b, err)
		defer func() { must(q.b, admin.DeleteWebhook(q.b.Context(), hook.ID)) }()
	}
	return q.get("/v1/webhooks")
}

// createConsumer includes the background work that follows.
func (q topicQueries) createConsumer() string {
	return q.cost(1, func() {
		_, err := q.node.client(q.b).Admin().PutConsumer(q.b.Context(), "all", protocol.ConsumerSpec{Topics: []string{"users.*"}, After: "earliest"})
		must(q.b, err)
		q.node.awaitIdle(q.b)
	})
}

func (q topicQueries) getPages(path string) string {
	return q.cost(1, func() {
		for after, more := "", true; more; more = after != "" {
			var page struct{ Next string }
			must(q.b, json.Unmarshal(q.node.request(q.b, http.MethodGet, path+"?limit=1000&after="+url.QueryEscape(after), nil), &page))
			after = page.Next
		}
	})
}

func (q topicQueries) usage() string {
	_, err := q.node.client(q.b).Admin().Usage(q.b.Context(), "none", "", 1)
	if protocol.CodeOf(err) == protocol.UpgradePending {
		return "–"
	}
	return q.getPages("/v1/usage")
}

// topicPublisher is a node with many topics, and what its publishes have cost.
type topicPublisher struct {
	node *agent
	cpu  time.Duration
	took latencies
}

// measureTopicPublishes compares this build, and a second copy of the baseline as a control, with the baseline. The three
// nodes get the same batches in random order, so that they share the machine's noise.
func measureTopicPublishes(b *testing.B) {
	const busy, steps, batch = 1000, 5000, 100
	baseline, n := requireBaseline(b), scaled(b, storedTopics)
	base, this, control := &topicPublisher{node: startForTopics(b, baseline)}, &topicPublisher{node: startForTopics(b, pushdBinary)}, &topicPublisher{node: startForTopics(b, baseline)}
	all := []*topicPublisher{base, this, control}
	for _, p := range all {
		p.node.fillTopics(b, 0, n)
	}
	var rows [][]string
	for _, topics := range []int{busy, n} {
		for _, p := range all {
			p.node.awaitIdle(b)
			p.node.liveMiB(b)
			p.cpu, p.took = -p.node.clock(b), nil
		}
		for range steps {
			body := batchFor(batch, func(int) int { return rand.IntN(topics) })
			for _, i := range rand.Perm(len(all)) {
				began := time.Now()
				all[i].node.post(b, body)
				all[i].took = append(all[i].took, time.Since(began))
			}
		}
		for _, p := range all {
			p.node.awaitIdle(b)
			p.cpu += p.node.clock(b)
		}
		ratio := func(of func(*topicPublisher) float64) string {
			return fmt.Sprintf("%.2f (%.2f)", of(this)/of(base), of(control)/of(base))
		}
		rows = append(rows, []string{
			"batches to " + thousands(topics) + " topics", ratio(func(p *topicPublisher) float64 { return p.cpu.Seconds() }),
			ratio(func(p *topicPublisher) float64 { return p.took.percentile(50) }), ratio(func(p *topicPublisher) float64 { return p.took.percentile(99) }),
		})
	}
	fmt.Printf("\n%s", markdownTable([]string{"Ratio to the baseline (control)", "CPU", "p50", "p99"}, rows))
}
