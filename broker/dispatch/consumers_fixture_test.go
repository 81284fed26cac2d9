package dispatch

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/internal/pulls"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// workers is a cluster with the consumer "jobs". Its calls go through a node that leads nothing.
type workers struct {
	*cluster
	edge     Consumers
	byID     sync.Map     // Consumers
	calls    atomic.Int64 // between nodes
	later    atomic.Int64 // nanoseconds by which the nodes' clocks are ahead
	warnings atomic.Int64 // log lines about retention
	loseTake atomic.Bool  // the response to the next take is lost
}

func testWorkers(t *testing.T, partitions int, spec protocol.ConsumerSpec, run func(t *testing.T, w *workers)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorkers(t, partitions, spec)
		defer w.close()
		synctest.Wait() // for the leader to load its partitions
		run(t, w)
	})
}

func newWorkers(t testing.TB, partitions int, spec protocol.ConsumerSpec) *workers {
	w := &workers{cluster: newCluster(t, partitions, Options{})}
	w.nodes[0].leads.Store(false)
	w.edge = w.join("edge")
	w.join("self")
	if spec.Topics == nil {
		spec.Topics = []string{"**"}
	}
	w.put("jobs", spec)
	return w
}

// join starts a node. The one with the id "self" leads everything.
func (w *workers) join(id string) Consumers {
	n := w.start(Options{Log: slog.New(slog.NewTextHandler(w, nil)), Self: id, Call: w.call, Now: func() time.Time { return time.Now().Add(time.Duration(w.later.Load())) }})
	n.leads.Store(id == "self")
	w.byID.Store(id, n.d.Consumers())
	return n.d.Consumers()
}

func (w *workers) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "retention limit") {
		w.warnings.Add(1)
	}
	return len(line), nil
}

func (w *workers) call(ctx context.Context, node string, req []byte) ([]byte, error) {
	w.calls.Add(1)
	to, _ := w.byID.Load(node)
	answer, err := to.(Consumers).Answer(ctx, req)
	if strings.Contains(string(req), pulls.OpTake) && w.loseTake.Swap(false) {
		return nil, broker.ErrOutcomeUnknown
	}
	return answer, err
}

// failOver ends the leader without a last save, and starts another.
func (w *workers) failOver() {
	old, _ := w.byID.Load("self")
	for _, n := range w.nodes {
		n.leads.Store(false)
	}
	old.(Consumers).d.Close()
	w.join("self").d.engine.Sync()
	synctest.Wait()
}

func (w *workers) put(name string, spec protocol.ConsumerSpec) bool {
	w.t.Helper()
	_, created, err := w.edge.Put(context.Background(), name, spec)
	if err != nil {
		w.t.Fatalf("put %s %+v: %v", name, spec, err)
	}
	return created
}

func (w *workers) status() protocol.Consumer {
	w.t.Helper()
	v, err := w.edge.Get(context.Background(), "jobs")
	if err != nil {
		w.t.Fatal(err)
	}
	return v
}

func (w *workers) pullFrom(node Consumers, limit int, wait time.Duration) (got wire.Pulled) {
	w.t.Helper()
	body, _, err := node.Pull(context.Background(), "jobs", "", limit, wait, 0)
	if err == nil {
		err = json.Unmarshal(body, &got)
	}
	if err != nil {
		w.t.Errorf("pull: %v", err)
	}
	return got
}

// pull lets the readers catch up first. After a rewind, a failover or a large publish they read in the background, and a
// pull returns as soon as it has some events.
func (w *workers) pull(limit int) wire.Pulled {
	w.t.Helper()
	synctest.Wait()
	return w.pullFrom(w.edge, limit, 0)
}

// wantPull pulls without waiting, and returns the receipts. An event is written as TOPIC/OFFSET#ATTEMPT.
func (w *workers) wantPull(want ...string) []string {
	w.t.Helper()
	pulled := w.pull(100)
	slices.SortFunc(pulled.Events, func(a, b wire.LeasedEnvelope) int { return strings.Compare(nameOf(a), nameOf(b)) })
	var got []string
	for _, e := range pulled.Events {
		got = append(got, nameOf(e))
	}
	if !slices.Equal(got, want) {
		w.t.Fatalf("pulled %q, want %q", got, want)
	}
	return receiptsOf(pulled)
}

func nameOf(e wire.LeasedEnvelope) string {
	return fmt.Sprintf("%s/%d#%d", e.Topic, e.Offset, e.Attempt)
}

func receiptsOf(p wire.Pulled) (list []string) {
	for _, e := range p.Events {
		list = append(list, e.Receipt)
	}
	return list
}

// wantSettled sends a call, and checks that every receipt gets a code; "" is success.
func (w *workers) wantSettled(want protocol.Code, op string, d time.Duration, receipts ...string) {
	w.t.Helper()
	results, err := w.edge.settle(context.Background(), "jobs", receipts, pulls.Call{Op: op, Duration: d})
	if err != nil || len(results) != len(receipts) {
		w.t.Fatalf("%s: got %d results, %v", op, len(results), err)
	}
	for _, err := range results {
		if (err == nil) != (want == "") || err != nil && protocol.CodeOf(err) != want {
			w.t.Fatalf("%s: got %v, want %q", op, err, want)
		}
	}
}

func (w *workers) ack(receipts ...string) {
	w.t.Helper()
	w.wantSettled("", pulls.OpAck, 0, receipts...)
}

// leaseAll pulls until nothing is left, and calls each with every batch.
func (w *workers) leaseAll(each func(receipts []string)) (count int) {
	for {
		receipts := receiptsOf(w.pull(100))
		if len(receipts) == 0 {
			return count
		}
		count += len(receipts)
		each(receipts)
	}
}

func (w *workers) wantDead(events int) {
	w.t.Helper()
	if got := len(w.read("$consumer.dead.jobs")); got != events || w.status().DeadLetters != uint64(events) {
		w.t.Errorf("got %d dead letters and a count of %d, want %d", got, w.status().DeadLetters, events)
	}
}

func (w *workers) wantReason(part string) {
	w.t.Helper()
	if got := w.status().StateReason; !strings.Contains(got, part) || part == "" && got != "" {
		w.t.Errorf("got the state_reason %q, want %q", got, part)
	}
}
