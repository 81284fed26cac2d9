package presencelog

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/brokertest"
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// partition is the only partition of a broker, and its log. It has the record of the topic "room".
type partition struct {
	brokertest.SoleLog
	t           testing.TB
	broker      *broker.Broker
	catalog     *catalog.StateMachine
	changes     uint64    // of the catalog
	frozenUntil time.Time // it refuses entries until then, as during a split

	mu         sync.Mutex // guards what follows
	commitTime time.Duration
	entries    uint64
	lastEntry  []byte
	earlier    chan struct{} // closed once the last entry is applied
}

func newPartition(t testing.TB, commitTime time.Duration) *partition {
	p := &partition{t: t, commitTime: commitTime, catalog: catalog.NewStateMachine()}
	p.changeCatalog(catalog.CreateCluster{ClusterID: "c", Partitions: 1, Node: catalog.PutNode{ID: "self"}})
	p.changeCatalog(catalog.PutPolicy{Policy: loggedRoom().Policies[0]})
	view := catalog.NewView(p.catalog, currentCatalog{})
	p.check(view.Confirm(t.Context()))
	p.broker = broker.New(broker.Options{Self: "self", Dir: t.TempDir(), Catalog: view})
	t.Cleanup(p.broker.Close)
	p.broker.Partition(0)
	p.broker.OpenPartition(0, p)
	return p
}

// currentCatalog is the log of a catalog that has no other node.
type currentCatalog struct{ catalog.Log }

func (currentCatalog) Applied() uint64                                            { return 0 }
func (currentCatalog) LeaderIndex(context.Context, catalog.Proof) (uint64, error) { return 0, nil }

func (p *partition) changeCatalog(c catalog.Command) {
	p.changes++
	refused, _ := p.catalog.Apply(p.changes, c.Encode()).(error)
	p.check(refused)
}

func (p *partition) setCommitTime(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.commitTime = d
}

func loggedRoom() *catalog.Catalog {
	return &catalog.Catalog{Partitions: [][]string{{"self"}}, Policies: []protocol.Policy{{Pattern: "room", Presence: "log"}}}
}

// Propose applies the entries in order, also those whose proposers have stopped waiting.
func (p *partition) Propose(ctx context.Context, entry []byte) (any, error) {
	if time.Now().Before(p.frozenUntil) {
		return nil, broker.ErrNotLeader
	}
	applied := make(chan any, 1)
	done := make(chan struct{})
	p.mu.Lock()
	earlier, due := p.earlier, time.Now().Add(p.commitTime)
	p.entries++
	index := p.entries
	p.lastEntry, p.earlier = entry, done
	p.mu.Unlock()
	go func() {
		defer close(done)
		time.Sleep(time.Until(due))
		if earlier != nil {
			<-earlier
		}
		applied <- p.broker.Partition(0).Apply(index, entry)
	}()
	select {
	case result := <-applied:
		return result, nil
	case <-ctx.Done():
		return nil, broker.ErrOutcomeUnknown
	}
}

// newWriter returns the loaded record of a recorder of its own, as on another node.
func (p *partition) newWriter() *record {
	r := newRecord(New(p.t.Context(), Options{Broker: p.broker, Catalog: loggedRoom}), "room")
	p.check(r.load(p.t.Context()))
	return r
}

func (p *partition) check(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

// events returns the whole record.
func (p *partition) events() (events []protocol.Event) {
	selectors, err := protocol.ParseSelectors([]string{Prefix + "room"})
	p.check(err)
	sub, err := p.broker.Subscribe(selectors, wire.Start{Kind: wire.StartEarliest}, broker.SubscribeOptions{})
	p.check(err)
	defer sub.Close()
	sub.Settle(p.t.Context())
	for {
		page, err := sub.Pull(protocol.MaxPageEvents)
		p.check(err)
		if len(page.Items) == 0 {
			return events
		}
		for _, item := range page.Items {
			events = append(events, item.Event.Event)
		}
	}
}

// crowd returns n members.
func crowd(n int) (members []protocol.Member) {
	for i := range n {
		members = append(members, memberSince(fmt.Sprint("m", i), 0))
	}
	return members
}
