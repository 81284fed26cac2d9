package dispatch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/brokertest"
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/catalogtest"
	"github.com/pushd/pushd/broker/internal/command"
	"github.com/pushd/pushd/broker/internal/consumer"
	"github.com/pushd/pushd/broker/internal/pacing"
	"github.com/pushd/pushd/broker/internal/replica"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/internode"
	"github.com/pushd/pushd/protocol/wire"
)

// memoryLog is a partition's log of one replica: what is proposed is applied.
type memoryLog struct {
	brokertest.SoleLog
	partition *broker.Partition
	refuse    atomic.Int32 // as many progress entries have an unknown outcome
	yielding  atomic.Bool  // progress entries are refused, as during a handover
	full      atomic.Bool  // all other entries are refused

	mu      sync.Mutex // guards what follows
	index   uint64
	entries map[byte]int // by kind
	bytes   int          // of progress entries, the last
}

const progressKind = 3

// delayed is the key of a duration in a request's context. The request's deletions reach the log that much later.
type delayed struct{}

func (l *memoryLog) Propose(ctx context.Context, entry []byte) (any, error) {
	if d, ok := ctx.Value(delayed{}).(time.Duration); ok && command.Kind(entry[1]) == command.Delete {
		time.Sleep(d)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	kind := entry[1]
	if kind == progressKind && l.refuse.Add(-1) >= 0 {
		return nil, broker.ErrOutcomeUnknown
	}
	if kind == progressKind && l.yielding.Load() {
		return nil, broker.ErrNotLeader
	}
	if kind != progressKind && l.full.Load() {
		return nil, protocol.DiskFull.Errorf("the disk is full")
	}
	l.index++
	l.entries[kind]++
	if kind == progressKind {
		l.bytes = len(entry)
	}
	return l.partition.Apply(l.index, entry), nil
}

// count returns the number of entries of a kind.
func (l *memoryLog) count(kind byte) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.entries[kind]
}

// saved is how many progress entries there are, and the size of the last.
func (l *memoryLog) saved() (entries, size int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.entries[progressKind], l.bytes
}

// cluster is one broker with all partitions, and the dispatchers that lead them
// in turn: each has its own term.
type cluster struct {
	t       testing.TB
	broker  *broker.Broker
	catalog *catalogtest.Source
	logs    []*memoryLog
	key     []byte
	keyless atomic.Bool // the nodes do not have the key yet
	network *network
	aged    *atomic.Int64 // nanoseconds by which the broker's clock is ahead
	*Dispatcher

	joining sync.Mutex // guards nodes against the dispatchers' goroutines
	nodes   []*node
}

func (c *cluster) members() []*node {
	c.joining.Lock()
	defer c.joining.Unlock()
	return c.nodes
}

// node is what a dispatcher sees of the cluster.
type node struct {
	c         *cluster
	d         *Dispatcher
	term      uint64
	leads     atomic.Bool
	skips     atomic.Uint64                   // a bit for each partition that it leaves to other nodes
	cut       atomic.Bool                     // no question reaches or leaves it
	missesOne atomic.Bool                     // one more node does not respond to it
	first     func()                          // not nil: called before the next change, which somebody else overtakes
	old       atomic.Pointer[catalog.Catalog] // not nil: what the node knows until it has applied its logs
}

func (n *node) Catalog() *catalog.Catalog {
	if old := n.old.Load(); old != nil {
		return old
	}
	return n.c.catalog.Current()
}

func (n *node) NewestCatalog(context.Context) *catalog.Catalog { return n.Catalog() }

func (n *node) Change(_ context.Context, m catalog.Command) error {
	if first := n.first; first != nil {
		n.first = nil
		first()
	}
	return n.c.catalog.Apply(m)
}

func (n *node) Leading() map[uint16]uint64 {
	led := map[uint16]uint64{}
	for p := range n.c.logs {
		if n.leads.Load() && n.skips.Load()&(1<<p) == 0 {
			led[uint16(p)] = n.term
		}
	}
	return led
}

func (n *node) Barrier(context.Context, uint16) error {
	n.old.Store(nil)
	return nil
}

func (n *node) Ask(_ context.Context, req []byte) (answers [][]byte) {
	for _, other := range n.c.members() {
		if other != n && !n.cut.Load() && !other.cut.Load() {
			if answer, err := other.d.Answer(req); err == nil {
				answers = append(answers, answer)
			}
		}
	}
	if n.missesOne.Load() {
		answers = append(answers, nil)
	}
	return answers
}

func (n *node) Key() []byte {
	if n.c.keyless.Load() {
		return nil
	}
	return n.c.key
}

// newCluster makes a cluster, which has to be closed. See testCluster.
func newCluster(t testing.TB, partitions int, o Options) *cluster {
	t.Helper()
	source := catalogtest.New()
	clock, aged := shiftedClock(Options{})
	b := broker.New(broker.Options{Self: "self", Dir: t.TempDir(), Now: clock.Now, Catalog: source.View})
	c := &cluster{t: t, broker: b, aged: aged, catalog: source, key: NewKey(), network: &network{hosts: map[string]answerer{}, count: map[string]int{}}}
	if err := errors.Join(
		source.Apply(catalog.CreateCluster{ClusterID: "c1", Protocol: internode.Protocol, Partitions: partitions, Node: catalog.PutNode{ID: "self", Name: "self"}}),
		source.Apply(catalog.SetWebhookKey{Fingerprint: Fingerprint(c.key)}),
	); err != nil {
		t.Fatal(err)
	}
	for p := range partitions {
		log := &memoryLog{partition: b.Partition(uint16(p)), entries: map[byte]int{}}
		c.logs = append(c.logs, log)
		b.OpenPartition(uint16(p), log)
	}
	c.start(o)
	return c
}

// testCluster runs a test with a new cluster, in fake time.
func testCluster(t *testing.T, partitions int, o Options, run func(t *testing.T, c *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, partitions, o)
		defer c.close()
		run(t, c)
	})
}

// shiftedClock returns options with a clock that a test can put forward. To sleep for days would take too long, even in
// fake time.
func shiftedClock(o Options) (Options, *atomic.Int64) {
	later := new(atomic.Int64)
	o.Now = func() time.Time { return time.Now().Add(time.Duration(later.Load())) }
	return o, later
}

// testProcessors is what every node of a test has, so that no result depends on the machine.
const testProcessors = 8

// start adds a node, which leads everything.
func (c *cluster) start(o Options) *node { return c.startWith(o, nil) }

// startWith adds a node that knows an old catalog at first.
func (c *cluster) startWith(o Options, old *catalog.Catalog) *node {
	n := &node{c: c, term: uint64(len(c.nodes) + 1)}
	n.old.Store(old)
	n.leads.Store(true)
	o.Broker, o.Node = c.broker, n
	if o.Transport == nil {
		o.Transport = c.network
	}
	n.d = New(o)
	n.d.engine.Probe().Glance(func(s *pacing.Slots) { s.Probe().SetProcessors(testProcessors) })
	c.broker.SetRewind(c.rewindOnLeader)
	c.joining.Lock()
	defer c.joining.Unlock()
	c.nodes, c.Dispatcher = append(c.nodes, n), n.d
	return n
}

// spread adds nodes to a new cluster until it has a number of them, and deals the partitions out to them.
func (c *cluster) spread(nodes int) {
	for len(c.nodes) < nodes {
		c.start(trusting)
	}
	for i, n := range c.nodes {
		for p := range c.logs {
			if p%nodes != i {
				n.skips.Or(1 << p)
			}
		}
	}
	time.Sleep(time.Second)
}

// topicIn returns a topic of a partition.
func (c *cluster) topicIn(partition uint16) string {
	for i := 0; ; i++ {
		if topic := fmt.Sprint("t", i); c.catalog.Current().PartitionOf(topic) == partition {
			return topic
		}
	}
}

// rewindOnLeader finds the leader among the dispatchers, which share the broker.
func (c *cluster) rewindOnLeader(ctx context.Context, q broker.ConsumerQuery, start func() (consumer.State, error)) error {
	for _, n := range slices.Backward(c.members()) {
		if n.leads.Load() {
			return n.d.engine.Probe().Rewind()(ctx, q, start)
		}
	}
	return broker.ErrNotLeader
}

// crashLeader ends the leading node. The next one goes on from the stored progress.
func (c *cluster) crashLeader() {
	last := c.nodes[len(c.nodes)-1]
	last.leads.Store(false)
	last.d.Close()
	c.start(trusting)
}

// moveLeader hands all partitions over to another node.
func (c *cluster) moveLeader() {
	last := c.nodes[len(c.nodes)-1]
	for p := range c.logs {
		last.d.Drain(context.Background(), uint16(p))
	}
	last.leads.Store(false)
	c.start(trusting)
}

func (c *cluster) close() {
	for _, n := range c.nodes {
		n.d.Close()
	}
	c.broker.Close()
}

func (c *cluster) create(spec protocol.WebhookSpec) protocol.Webhook {
	c.t.Helper()
	if spec.URL == "" {
		spec.URL = "https://a.example/hook"
	}
	if spec.Topics == nil {
		spec.Topics = []string{"**"}
	}
	w, err := c.Create(context.Background(), spec)
	if err != nil {
		c.t.Fatalf("create %+v: %v", spec, err)
	}
	return w
}

func (c *cluster) publish(topic, data string) protocol.Published {
	c.t.Helper()
	p, err := c.broker.Publish(context.Background(), &protocol.Publish{Event: protocol.Event{Topic: topic, Data: []byte(data)}})
	if err != nil {
		c.t.Fatalf("publish %q to %s: %v", data, topic, err)
	}
	return p
}

func (c *cluster) publishMany(topic string, n int) {
	c.t.Helper()
	for from := 0; from < n; from += 1000 {
		var list []protocol.Publish
		for i := from; i < min(from+1000, n); i++ {
			list = append(list, protocol.Publish{Event: protocol.Event{Topic: topic, Data: fmt.Append(nil, i)}})
		}
		for _, r := range c.broker.PublishBatch(context.Background(), list) {
			if r.Err != nil {
				c.t.Fatal(r.Err)
			}
		}
	}
}

func (c *cluster) get(id string) protocol.Webhook {
	c.t.Helper()
	w, err := c.Get(context.Background(), id)
	if err != nil {
		c.t.Fatalf("get %s: %v", id, err)
	}
	return w
}

func (c *cluster) setPolicy(p protocol.Policy) {
	c.t.Helper()
	if err := c.nodes[0].Change(context.Background(), catalog.PutPolicy{Policy: p}); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) wantLag(id string, events uint64) {
	c.t.Helper()
	if got := c.get(id).Lag.Events; got != events {
		c.t.Errorf("got %d events that wait for the webhook, want %d", got, events)
	}
}

// read gives all events of a topic.
func (c *cluster) read(topic string) (list []*broker.Record) {
	c.t.Helper()
	sel, err := protocol.ParseSelectors([]string{topic})
	if err != nil {
		c.t.Fatal(err)
	}
	s, err := c.broker.Subscribe(sel, wire.Start{Kind: wire.StartEarliest}, broker.SubscribeOptions{})
	if err != nil {
		c.t.Fatal(err)
	}
	defer s.Close()
	b, err := s.Pull(1000)
	if err != nil {
		c.t.Fatal(err)
	}
	for _, item := range b.Items {
		if item.Event != nil {
			list = append(list, item.Event)
		}
	}
	return list
}

func wantStrings(t *testing.T, what string, got, want []string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

func numbers(from, to int) (list []string) {
	for i := from; i <= to; i++ {
		list = append(list, fmt.Sprint(i))
	}
	return list
}

func replicaOf(p *broker.Partition) *replica.Replica { return (*replica.Replica)(p) }
