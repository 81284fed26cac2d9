package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pushd/pushd/broker/brokertest"
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/catalogtest"
	"github.com/pushd/pushd/broker/internal/replica"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// memoryLog is a log of one replica: what is proposed is applied.
type memoryLog struct {
	brokertest.SoleLog
	complete  atomic.Bool
	mu        sync.Mutex // guards what follows
	partition *replica.Replica
	entries   [][]byte
	down      atomic.Bool
	slowOnce  atomic.Bool // the next entry takes a second
}

func (l *memoryLog) Propose(_ context.Context, entry []byte) (any, error) {
	if l.slowOnce.Swap(false) {
		time.Sleep(time.Second)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.down.Load() {
		return nil, ErrNotLeader
	}
	l.entries = append(l.entries, entry)
	return l.partition.Apply(uint64(len(l.entries)), entry), nil
}

func (l *memoryLog) Leader() (string, bool) { return "self", !l.down.Load() }
func (l *memoryLog) IsLeader() bool         { return !l.down.Load() }

func (l *memoryLog) Established(context.Context) error {
	if l.down.Load() {
		return ErrNotLeader
	}
	return nil
}

// Confirm lets a test declare a replica current although it cannot propose.
func (l *memoryLog) Confirm(ctx context.Context) error {
	if l.complete.Load() {
		return nil
	}
	return l.Established(ctx)
}

// fixture is a broker of one node with its logs.
type fixture struct {
	*Broker
	t      testing.TB
	logs   []*memoryLog
	source *catalogtest.Source
}

const testCluster = "c1"

func newFixture(t testing.TB, partitions int, policies ...protocol.Policy) *fixture {
	t.Helper()
	return newFixtureWith(t, Options{}, partitions, policies...)
}

func newFixtureWith(t testing.TB, o Options, partitions int, policies ...protocol.Policy) *fixture {
	t.Helper()
	o.Self = "self"
	return newNode(t, o).lead(partitions, policies...)
}

// openWithView returns a broker without partitions, which the caller closes.
func openWithView(t testing.TB, create func(Options) *Broker, o Options) *fixture {
	source := catalogtest.New()
	o.Catalog = source.View
	return &fixture{Broker: create(o), t: t, source: source}
}

// newNode returns a broker with a view of the catalog, and without partitions.
func newNode(t testing.TB, o Options) *fixture {
	o.Dir = t.TempDir()
	f := openWithView(t, New, o)
	t.Cleanup(f.Close)
	return f
}

// newManualNode is newNode without housekeeping.
func newManualNode(t testing.TB, o Options) *fixture {
	o.Dir = t.TempDir()
	f := openWithView(t, newBroker, o)
	t.Cleanup(f.Close)
	return f
}

// lead makes a new node the only one of its cluster.
func (f *fixture) lead(partitions int, policies ...protocol.Policy) *fixture {
	c := &catalog.Catalog{ClusterID: testCluster, Policies: policies}
	for id := range uint16(partitions) {
		c.Partitions = append(c.Partitions, []string{f.options.Self})
		f.logs = append(f.logs, &memoryLog{partition: f.ensureReplica(id)})
		f.OpenPartition(id, f.logs[id])
	}
	f.SetCatalog(c)
	return f
}

// SetCatalog replaces the catalog in the node's view.
func (f *fixture) SetCatalog(c *catalog.Catalog) { f.source.Set(c) }

// logPolicies has each partition log the catalog's policies now, instead of ahead of its next entry.
func (f *fixture) logPolicies() *fixture {
	f.t.Helper()
	for id := range f.logs {
		if err := f.Broker.Retention().beforeProposal(context.Background(), f.batcherOf(uint16(id))); err != nil {
			f.t.Fatal(err)
		}
	}
	return f
}

func (f *fixture) publish(topic, data string) protocol.Published {
	f.t.Helper()
	p, err := f.try(protocol.Publish{Event: protocol.Event{Topic: topic, Data: []byte(data)}})
	if err != nil {
		f.t.Fatalf("publish %q to %s: %v", data, topic, err)
	}
	return p
}

func (f *fixture) try(p protocol.Publish) (protocol.Published, error) {
	return f.Publish(context.Background(), &p)
}

func (f *fixture) subscribe(after string, topics ...string) *Subscription {
	f.t.Helper()
	return f.subscribeWith(SubscribeOptions{Default: wire.StartEarliest, Live: true}, after, topics...)
}

func (f *fixture) subscribeWith(o SubscribeOptions, after string, topics ...string) *Subscription {
	f.t.Helper()
	start, err := wire.ParseStart(after, time.Now())
	if err != nil {
		f.t.Fatal(err)
	}
	selectors, err := protocol.ParseSelectors(topics)
	if err != nil {
		f.t.Fatal(err)
	}
	s, err := f.Subscribe(selectors, start, o)
	if err != nil {
		f.t.Fatalf("subscribe to %v after %q: %v", topics, after, err)
	}
	f.t.Cleanup(s.Close)
	return s
}

// textsOf returns a batch's payloads, and its gaps as "gap topic from-to reason".
func textsOf(b Batch) (list []string) {
	for _, item := range b.Items {
		if g := item.Gap; g != nil {
			list = append(list, fmt.Sprintf("gap %s %d-%d %s", g.Topic, g.From, g.To, g.Reason))
		} else {
			list = append(list, string(item.Event.Data))
		}
	}
	return list
}

// drain pulls until the reader is up to date.
func drain(t testing.TB, s *Subscription, limit int) (got []string, cursor string) {
	t.Helper()
	for {
		b, err := s.Pull(limit)
		if err != nil {
			t.Fatalf("pull: %v", err)
		}
		got = append(got, textsOf(b)...)
		cursor = b.Cursor
		if b.UpToDate {
			return got, cursor
		}
	}
}

func (f *fixture) want(s *Subscription, want ...string) string {
	f.t.Helper()
	got, cursor := drain(f.t, s, 3)
	if !slices.Equal(got, want) {
		f.t.Errorf("got %q, want %q", got, want)
	}
	return cursor
}

// read returns everything that a reader gets within a minute of fake time.
func (f *fixture) read(s *Subscription, limit int) (got []string) {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for {
		b, err := s.Next(ctx, limit)
		if err != nil {
			return got
		}
		got = append(got, textsOf(b)...)
	}
}

// wantSoon compares that with what a reader should get.
func (f *fixture) wantSoon(s *Subscription, want ...string) {
	f.t.Helper()
	if got := f.read(s, 10); !slices.Equal(got, want) {
		f.t.Errorf("%v: got %q, want %q", s.Selectors(), got, want)
	}
}

// take reads n events, and no more.
func (f *fixture) take(n int, start string, topics ...string) (got []string) {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	s := f.subscribe(start, topics...)
	defer s.Close()
	for len(got) < n {
		b, err := s.Next(ctx, 7)
		if err != nil {
			f.t.Fatalf("%d events of %v, then %v; want %d", len(got), topics, err, n)
		}
		for _, item := range b.Items {
			if item.Event != nil {
				got = append(got, string(item.Event.Data))
			}
		}
	}
	if b, err := s.Pull(7); err != nil || len(b.Items) > 0 {
		f.t.Fatalf("%d events of %v, then %d more, %v", n, topics, len(b.Items), err)
	}
	return got
}

// poll reads page by page, each page with a new reader, as polls do.
func (f *fixture) poll(after string, limit int, topics ...string) (got []string, cursor string) {
	f.t.Helper()
	for range 200 {
		s := f.subscribe(after, topics...)
		s.Settle(context.Background())
		b, err := s.Pull(limit)
		if err != nil {
			f.t.Fatal(err)
		}
		got = append(got, textsOf(b)...)
		s.Close()
		if after = b.Cursor; b.UpToDate {
			return got, after
		}
	}
	f.t.Fatalf("after %d events the reader is still not up to date", len(got))
	return nil, ""
}

// eventsOf pulls a page and returns its events.
func eventsOf(t *testing.T, s *Subscription, limit int) (list []protocol.Event) {
	t.Helper()
	b, err := s.Pull(limit)
	if err != nil {
		t.Fatal(err)
	}
	for _, it := range b.Items {
		if it.Event != nil {
			list = append(list, it.Event.Event)
		}
	}
	return list
}

// first reads one event with a new reader of all topics, and returns the cursor after it.
func (f *fixture) first(start string) (cursor string) {
	f.t.Helper()
	b, err := f.subscribe(start, "**").Pull(1)
	if err != nil || len(b.Items) != 1 || b.Items[0].Event == nil {
		f.t.Fatalf("got %+v, %v, want an event", b.Items, err)
	}
	return b.Cursor
}

// directPeers pass calls directly to another broker.
type directPeers struct {
	to   *Broker
	cut  atomic.Bool  // no call arrives
	deaf atomic.Int32 // so many answers get lost
}

func (w *directPeers) Call(ctx context.Context, node string, method uint8, req []byte) ([]byte, error) {
	if w.cut.Load() || node != w.to.options.Self {
		return nil, ErrUnreachable
	}
	answer, err := w.to.ServeCall(ctx, "edge", method, req)
	if w.deaf.Add(-1) >= 0 {
		return nil, errors.New("connection reset")
	}
	return answer, err
}

func (w *directPeers) HurryBroadcasts()          {}
func (w *directPeers) BroadcastsDropped() uint64 { return 0 }

func (w *directPeers) Broadcast(method uint8, req []byte) {
	if !w.cut.Load() {
		_, _ = w.to.ServeCall(context.Background(), "edge", method, req)
	}
}

func (w *directPeers) Stream(ctx context.Context, node string, method uint8, req []byte, recv func([]byte) error) error {
	if w.cut.Load() || node != w.to.options.Self {
		return ErrUnreachable
	}
	return w.to.ServeStream(ctx, "edge", method, req, func(frame []byte) error {
		if w.cut.Load() {
			return errors.New("connection reset")
		}
		return recv(frame)
	})
}

// newEdge is a node without replicas beside a fixture's.
func newEdge(t *testing.T, f *fixture) (*fixture, *directPeers) {
	t.Helper()
	w := &directPeers{to: f.Broker}
	edge := newNode(t, Options{Self: "edge", Peers: w})
	edge.logs = f.logs
	edge.SetCatalog(f.catalog.Load())
	return edge, w
}

// without is a broker that lacks the replicas of some partitions, which the
// fixture's has.
func (f *fixture) without(missing ...uint16) *fixture {
	f.t.Helper()
	b := newManualNode(f.t, Options{Self: "edge", Peers: &directPeers{to: f.Broker}}) // the other does the housekeeping
	for id, p := range f.partitions {
		if !slices.Contains(missing, id) {
			b.partitions[id] = p
			b.OpenPartition(id, f.logs[id])
		}
	}
	b.SetCatalog(f.catalog.Load())
	f.t.Cleanup(func() {
		b.mu.Lock()
		b.partitions = nil // they are the other's
		b.mu.Unlock()
	})
	b.logs = f.logs
	return b
}
