package witness

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pushd/pushd/integration/oracle"
)

// The credentials are API keys. A starting node rejects tokens for a while, which would hide what it serves meanwhile.
const (
	AdminKey    = "pk_chaos-admin-0123456789abcdefghijklmnopqrstu"
	listenerKey = "pk_chaos-sub-only-0123456789abcdefghijklmnopqr"
)

const requestTimeout = 3 * time.Second

// WriteKeys writes the nodes' --auth-keys-file.
func WriteKeys(path string) error {
	const line = `{"name":%q,"hash":"sha256:%x","cap":%s}` + "\n"
	text := fmt.Sprintf(line, "admin", sha256.Sum256([]byte(AdminKey)), `{"**":["*"],"$**":["*"]}`) +
		fmt.Sprintf(line, "listener", sha256.Sum256([]byte(listenerKey)), `{"witness.**":["sub"]}`)
	return os.WriteFile(path, []byte(text), 0o600)
}

// Options describe the cluster.
type Options struct {
	Nodes    int
	Node     func(i int) (url string, running bool)
	Dial     func(ctx context.Context, network, addr string) (net.Conn, error) // nil: TCP
	Endpoint net.Listener                                                      // for a webhook; the nodes can reach it
	Seed     uint64
	Pause    time.Duration // between a client's requests, on average
	Patience time.Duration // see [oracle.Liveness]
	Ahead    time.Duration // of cluster time, compared with the clients' clock
	Wrong    func(error)   // reports what an oracle has found
	Counts   *Counts
	Long     bool // runs the consumer of a full topic with every seed, and replays every consumer
	Bursts   bool // adds backlogs of more than 10,000 events, which cost seconds of CPU
	// Snapshot may snapshot the nodes. They then have a topic that is deleted next, and that a restart brings
	// back until the log is replayed.
	Snapshot func()
}

// Counts say how much was checked.
type Counts struct {
	pages, gaps, unknownGaps, deletions, backups, leases, deadLetters, refusals atomic.Int64

	scheduled, unscheduled atomic.Int64 // scheduled events that were published, and that were canceled or replaced
}

func (c *Counts) String() string {
	return fmt.Sprintf("%d pages, %d gaps (%d of unknown extent), %d deletions, %d backups, %d leases, %d dead letters, %d refused jobs, "+
		"%d published and %d canceled or replaced scheduled events were checked",
		c.pages.Load(), c.gaps.Load(), c.unknownGaps.Load(), c.deletions.Load(), c.backups.Load(), c.leases.Load(), c.deadLetters.Load(), c.refusals.Load(),
		c.scheduled.Load(), c.unscheduled.Load())
}

// Witness is the running clients.
type Witness struct {
	options     Options
	http        *http.Client
	timeout     time.Duration // of send
	acks        oracle.Acks
	liveness    oracle.Liveness
	subscribers []*subscriber
	consumers   []*consumer
	holders     []*Holder
	schedule    *schedule

	running context.Context
	stop    context.CancelFunc
	clients sync.WaitGroup
}

func newWitness(o Options) *Witness {
	w := &Witness{options: o, timeout: requestTimeout, liveness: oracle.Liveness{Patience: o.Patience}}
	w.http = &http.Client{Transport: &http.Transport{DialContext: o.Dial, MaxIdleConnsPerHost: 8, DisableCompression: true}}
	w.running, w.stop = context.WithCancel(context.Background())
	return w
}

// Start starts the clients on a healthy cluster.
func Start(o Options) *Witness {
	w := newWitness(o)
	w.insist(w.chance(0), http.MethodPut, "/v1/policies/"+keptPattern, `{"max_events":1000000}`)
	if o.Snapshot != nil {
		w.createAndDelete(w.chance(0), "witness.gone.first", o.Snapshot)
	}
	w.startHolders()
	w.startConsumers()
	w.startSchedule()
	clients := []func(*rand.Rand){w.publish, w.operate, w.audit, w.listen}
	for _, s := range []*subscriber{{pages: 20, pauses: 1}, {pages: 10, pauses: 2}, {pauses: 4}} {
		s.witness = w
		w.subscribers, clients = append(w.subscribers, s), append(clients, s.run)
	}
	for i, client := range clients {
		w.clients.Go(func() { client(w.chance(1 + i)) })
	}
	return w
}

// Stop stops the clients.
func (w *Witness) Stop() {
	w.interrupt()
	for _, h := range w.holders {
		h.Close()
		h.Client.Close()
	}
	w.holders = nil
}

func (w *Witness) interrupt() {
	w.stop()
	w.clients.Wait()
	w.http.CloseIdleConnections()
}

// Finish stops the clients. The cluster is healthy again, so each subscriber, webhook and consumer must then be able to
// catch up, and each scheduled event must be published.
func (w *Witness) Finish() {
	w.interrupt()
	w.running, w.stop = context.WithTimeout(context.Background(), w.options.Patience)
	defer w.Stop()
	w.clients.Go(w.schedule.finish)
	for i, c := range w.consumers {
		w.clients.Go(func() { c.drain(w.chance(i)) })
	}
	for _, h := range w.holders {
		w.clients.Go(func() { w.finishHolder(h) })
	}
	for i, s := range w.subscribers {
		s.catchUp(w.chance(i))
	}
	w.clients.Wait()
}

func (w *Witness) chance(stream int) *rand.Rand {
	return rand.New(rand.NewPCG(w.options.Seed, 100+uint64(stream)))
}

// pause waits for about n times Options.Pause, and returns false once the clients are to stop.
func (w *Witness) pause(chance *rand.Rand, n float64) bool {
	return w.sleep(time.Duration(2 * n * chance.Float64() * float64(w.options.Pause)))
}

func (w *Witness) sleep(d time.Duration) bool {
	select {
	case <-w.running.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// report passes on an oracle's verdict, and returns whether all is well.
func (w *Witness) report(err error) bool {
	if err != nil {
		w.options.Wrong(err)
	}
	return err == nil
}

// anyNode returns a node that runs, if there is one.
func (w *Witness) anyNode(chance *rand.Rand) int {
	first := chance.IntN(w.options.Nodes)
	for i := range w.options.Nodes {
		if _, running := w.options.Node((first + i) % w.options.Nodes); running {
			return (first + i) % w.options.Nodes
		}
	}
	return first
}

// response has status 0 if the request failed.
type response struct {
	node   string
	status int
	header http.Header
	body   []byte
}

func (r response) ok() bool {
	return r.status >= 200 && r.status < 300 && r.status != http.StatusMultiStatus
}

func (w *Witness) send(node int, key, method, path, body string) response {
	return w.sendWithID(node, key, method, path, body, "")
}

// sendWithID sends id as the Idempotency-Key, unless it is empty.
func (w *Witness) sendWithID(node int, key, method, path, body, id string) (r response) {
	r.node, _ = w.options.Node(node)
	ctx, cancel := context.WithTimeout(w.running, w.timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, r.node+path, strings.NewReader(body))
	if !w.report(err) {
		return r
	}
	req.Header = http.Header{"Authorization": {"Bearer " + key}, "Accept": {"application/x-ndjson"}, "Content-Type": {"application/json"}}
	if id != "" {
		req.Header.Set("Idempotency-Key", id)
	}
	began := time.Now()
	resp, err := w.http.Do(req)
	_, running := w.options.Node(node)
	w.report(w.liveness.Request(r.node, began, err == nil || !running || w.running.Err() != nil))
	if err != nil {
		return r
	}
	defer func() { _ = resp.Body.Close() }()
	if r.body, err = io.ReadAll(resp.Body); err == nil {
		r.status, r.header = resp.StatusCode, resp.Header
	}
	// Every request is valid and permitted, and its cursor is one that a node issued.
	if slices.Contains([]int{http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden, http.StatusGone}, r.status) {
		w.report(fmt.Errorf("%s rejected %s %s: %d %s", r.node, method, path, r.status, r.body))
		w.stop()
	}
	return r
}

// insist repeats an idempotent request until it succeeds, or returns false once the clients are to stop.
func (w *Witness) insist(chance *rand.Rand, method, path, body string) bool {
	for {
		if r := w.send(w.anyNode(chance), AdminKey, method, path, body); r.ok() || r.status == http.StatusNotFound {
			return true
		}
		if !w.pause(chance, 1) {
			return false
		}
	}
}
