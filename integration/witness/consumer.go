package witness

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/pushd/pushd/integration/oracle"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

const (
	jobsPattern = "witness.jobs.*"
	maxAttempts = 3
	workers     = 2 // per consumer
	clockSlack  = 100 * time.Millisecond
)

var jobTopics = []string{"witness.jobs.0", "witness.jobs.1", "witness.jobs.2", "witness.jobs.3", "witness.jobs.4", "witness.jobs.5"}

// consumer is one consumer with everything that its workers saw.
type consumer struct {
	witness *Witness
	name    string
	pattern string
	topics  []string
	leases  oracle.Leases
	cursor  string // in its dead letters

	batch     int              // the most events that a worker pulls at once; 0 means 6
	publish   func(*rand.Rand) // publishes its jobs once it exists; nil: other clients do
	backlog   *oracle.Backlog  // nil unless its topic rejects publishes
	recovered bool             // the jobs of failingTopic succeed; set after the workers have stopped

	lostPull atomic.Pointer[time.Time] // the end of the last pull without a response, which may have carried gaps
}

// startConsumers starts a parallel and an ordered consumer of jobs with default retention. One seed in three adds a
// consumer that retention overtakes. In another, the consumer of a full topic replaces one of the first two. One consumer
// in four is created during the faults.
func (w *Witness) startConsumers() {
	w.consumers = []*consumer{
		{name: "parallel", pattern: jobsPattern, topics: jobTopics},
		{name: "ordered", pattern: jobsPattern, topics: jobTopics, leases: oracle.Leases{Ordered: true}},
	}
	seed, pauses := w.options.Seed, 1.0
	switch ordering := seed / 6 % 2; {
	case w.options.Long:
		w.consumers = append(w.consumers, newBounded(seed/2%2 == 1, seed/4%2 == 1))
	case seed%3 == 1:
		w.consumers[ordering], pauses = newBounded(ordering == 1, seed%2 == 0), 2
	}
	if seed%3 == 0 {
		w.consumers = append(w.consumers, &consumer{name: "lossy", pattern: lossyPattern, topics: lossyTopics, leases: oracle.Leases{Ordered: seed%4 < 2, Lossy: true}})
	}
	if w.options.Bursts {
		w.consumers = append(w.consumers, newBurst())
	}
	for i, c := range w.consumers {
		c.witness, c.cursor, c.leases.MaxAttempts, c.leases.Slack = w, "earliest", maxAttempts, clockSlack
		w.clients.Go(func() { c.run(w.chance(20 + i)) })
	}
	w.clients.Go(func() { w.publishJobs(w.chance(19), pauses) })
}

func (w *Witness) publishJobs(chance *rand.Rand, pauses float64) {
	for w.pause(chance, pauses) {
		w.publishTo(chance, jobTopics[chance.IntN(len(jobTopics))], jobTopics[chance.IntN(len(jobTopics))])
	}
}

// run creates the consumer, starts its workers, and reads its dead letters before retention can remove them.
func (c *consumer) run(chance *rand.Rand) {
	w := c.witness
	if chance.IntN(4) == 0 {
		w.pause(chance, 30)
	}
	if !c.create(chance) {
		return
	}
	for range workers {
		own := fork(chance)
		w.clients.Go(func() { c.work(own) })
	}
	if c.leases.Ordered || c.leases.Replayed || w.options.Long {
		own := fork(chance)
		w.clients.Go(func() { c.replay(own) })
	}
	if c.publish != nil {
		own := fork(chance)
		w.clients.Go(func() { c.publish(own) })
	}
	for w.pause(chance, 20) {
		c.readDeadLetters(chance)
	}
}

// replay rewinds the consumer again and again, usually to its newest event. That covers no event, so every rule of the
// oracle must hold throughout, whether or not a replay succeeds.
func (c *consumer) replay(chance *rand.Rand) {
	after, pauses := "latest", 8.0
	if c.leases.Replayed {
		after, pauses = "earliest", 24
	}
	for c.witness.pause(chance, pauses) {
		c.call(chance, http.MethodPost, "/replay", protocol.WebhookReplay{After: after}, &protocol.Consumer{})
	}
}

func fork(chance *rand.Rand) *rand.Rand { return rand.New(rand.NewPCG(chance.Uint64(), 0)) }

func (c *consumer) path(action string) string { return "/v1/consumers/" + c.name + action }

func (c *consumer) create(chance *rand.Rand) bool {
	ordering := map[bool]string{false: "parallel", true: "ordered"}[c.leases.Ordered]
	spec := fmt.Sprintf(`{"topics":[%q],"after":"earliest","ordering":%q,"max_attempts":%d}`, c.pattern, ordering, maxAttempts)
	return c.witness.insist(chance, http.MethodPut, c.path(""), spec)
}

// call sends a request about the consumer, which exists. It returns whether the response was decoded into result.
func (c *consumer) call(chance *rand.Rand, method, action string, request, result any) (call oracle.Call, ok bool) {
	w := c.witness
	var body []byte
	if request != nil {
		body, _ = json.Marshal(request) // the types of package protocol always encode
	}
	call.Began = time.Now()
	r := w.send(w.anyNode(chance), AdminKey, method, c.path(action), string(body))
	call.Node, call.Ended = r.node, time.Now()
	if r.status == http.StatusNotFound {
		w.report(fmt.Errorf("%s does not know the consumer %s: %s", r.node, c.name, r.body))
		w.stop()
	}
	return call, (r.ok() || r.status == http.StatusMultiStatus) && w.report(json.Unmarshal(r.body, result))
}

func (c *consumer) readDeadLetters(chance *rand.Rand) {
	for {
		var page wire.Page
		if _, ok := c.call(chance, http.MethodGet, "/dead-letters?limit=1000&after="+c.cursor, nil, &page); !ok || len(page.Events) == 0 {
			return
		}
		for _, e := range page.Events {
			offset, err := strconv.ParseUint(e.Headers["pushd-dead-offset"], 10, 64)
			c.report(err)
			c.leases.DeadLetter(e.Headers["pushd-dead-topic"], offset)
			if c.backlog != nil {
				c.report(c.backlog.Delivered(string(e.Data), offset))
			}
			c.witness.options.Counts.deadLetters.Add(1)
		}
		c.cursor = page.Cursor
	}
}

// drain acknowledges everything that is left on a healthy cluster, and then asks the oracles.
func (c *consumer) drain(chance *rand.Rand) {
	c.create(chance)
	if slices.Contains(c.topics, failingTopic) {
		c.drainBesideFailing(chance)
	}
	c.report(c.finish(chance, func() error { return c.unfinished(chance) }))
	c.readDeadLetters(chance)
	for _, err := range c.leases.Check() {
		c.report(err)
	}
	if c.backlog != nil {
		c.report(c.backlog.Check())
	}
}

// finish acknowledges events until unfinished returns nil, or time is up.
func (c *consumer) finish(chance *rand.Rand, unfinished func() error) error {
	err := unfinished()
	for err != nil && c.witness.pause(chance, 0.2) {
		for held := c.pull(chance, protocol.MaxPullEvents, 0); len(held) > 0; held = c.pull(chance, protocol.MaxPullEvents, 0) {
			c.settle(chance, oracle.Ack, c.postponeFailing(chance, held))
		}
		if now := unfinished(); now == nil || c.witness.running.Err() == nil {
			err = now
		}
	}
	return err
}

// unfinished returns nil once the oracle and the consumer's own state agree that nothing is left.
func (c *consumer) unfinished(chance *rand.Rand) error {
	var state protocol.Consumer
	_, ok := c.call(chance, http.MethodGet, "", nil, &state)
	c.readDeadLetters(chance)
	if err := c.unfinishedOf(c.topics...); err != nil {
		return fmt.Errorf("%w\nits state is %+v", err, state)
	}
	if !ok || state.Leased > 0 || state.Lag.Events > 0 {
		return fmt.Errorf("every event is finished, but its state is %+v", state)
	}
	return nil
}

// unfinishedOf returns an error for the first accepted job of some topics that the workers have not finished.
func (c *consumer) unfinishedOf(topics ...string) error {
	for _, topic := range topics {
		if at := c.lostPull.Load(); at != nil && c.leases.Lossy {
			c.report(c.leases.Gap(topic, 1, c.witness.acks.SentBy(topic, *at)))
		}
		last := c.witness.acks.AckedBefore(topic, time.Now())
		if c.backlog != nil {
			last = c.backlog.Last()
		}
		if err := c.leases.Unfinished(topic, last); err != nil {
			return err
		}
	}
	return nil
}

func (c *consumer) report(err error) {
	if err != nil {
		c.witness.report(fmt.Errorf("consumer %s: %w", c.name, err))
	}
}
