package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

const (
	benchWarning = 5 * time.Second // to change one's mind
	benchGrace   = 5 * time.Second // for the last events to arrive, and for cleaning up
)

// benchKind is one of the benchmarks, with its own defaults.
type benchKind struct {
	name, usage, unit string
	clients, count    int
	rate              int // events a second; 0: as many as possible
	run               func(*bench, context.Context) error
}

var benchKinds = []benchKind{
	{"pub", "measure publish throughput", "events", 4, 100_000, 0, (*bench).publish},
	{"sub", "store --count events, then have every client read all of them", "events", 4, 10_000, 0, (*bench).read},
	{"fanout", "publish --rate events per second to many subscribers", "events", 100, 1000, 100, (*bench).deliver},
	{"latency", "measure latency from publish to subscriber", "events", 1, 1000, 100, (*bench).deliver},
	{"connect", "open WebSocket subscriptions and hold them until all are connected", "connections", 1000, 0, 0, (*bench).connect},
	{"webhook", "measure latency from publish to a webhook on this machine", "events", 1, 1000, 100, (*bench).webhook},
}

func benchCommand() *cli.Command {
	c := &cli.Command{
		Name: "bench", Usage: "benchmark a running cluster",
		Description: "Each benchmark uses its own topic and deletes it afterwards. It stops after --count events or --duration, whichever comes first.",
	}
	for _, k := range benchKinds {
		flags := append(clientFlags(),
			&cli.IntFlag{Name: "clients", Value: k.clients, Usage: "`N` connections"},
			&cli.DurationFlag{Name: "duration", Value: 10 * time.Second, Usage: "stop after this `TIME`"},
			&cli.BoolFlag{Name: "yes", Usage: "do not warn if the cluster has other clients"},
		)
		if k.count > 0 {
			flags = append(flags,
				&cli.IntFlag{Name: "count", Value: k.count, Usage: "stop after `N` published events"},
				sizeFlag(&cli.IntFlag{Name: "size", Value: 128, Usage: "`BYTES` of an event's payload, at least 32"}),
			)
		}
		if k.rate > 0 {
			flags = append(flags, &cli.IntFlag{Name: "rate", Value: k.rate, Usage: "publish `N` events per second"})
		}
		c.Subcommands = append(c.Subcommands, &cli.Command{
			Name: k.name, Usage: k.usage, Flags: flags,
			Action: withClient(0, func(c *cli.Context, cl *client.Client, p *printer) error { return runBench(c, cl, p, k) }),
		})
	}
	return c
}

// bench is one benchmark under way.
type bench struct {
	benchKind
	client *client.Client
	topic  string
	size   int

	done, failed atomic.Int64
	wanted       atomic.Int64 // done at the end, if the time suffices
	measured     atomic.Int64 // when the measured part began, nanoseconds since 1970
	took         latencies
}

// latencies are how long each event or connection took.
type latencies struct {
	mu  sync.Mutex // guards all
	all []time.Duration
}

func (l *latencies) add(took time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, took)
}

// quantile returns the time within which so large a part of all was done; 0 if there is none.
func (l *latencies) quantile(part float64) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.all) == 0 {
		return 0
	}
	slices.Sort(l.all)
	return l.all[int(math.Ceil(part*float64(len(l.all))))-1]
}

// benchResult is what a benchmark prints.
type benchResult struct {
	Bench     string  `json:"bench"`
	Clients   int     `json:"clients"`
	Done      int64   `json:"done"`
	Failed    int64   `json:"failed"`
	Seconds   float64 `json:"seconds"`
	PerSecond float64 `json:"per_second"`
	HalfMS    float64 `json:"p50_ms"`
	MostMS    float64 `json:"p99_ms"`
	LongestMS float64 `json:"max_ms"`
}

func runBench(c *cli.Context, cl *client.Client, p *printer, k benchKind) error {
	k.clients, k.count, k.rate = c.Int("clients"), c.Int("count"), c.Int("rate")
	b := &bench{benchKind: k, client: cl, topic: "bench." + uuid.NewString(), size: max(c.Int("size"), 32)}
	if k.clients < 1 || k.count < 0 || k.rate < 0 || c.Duration("duration") <= 0 {
		return usage.New("--clients and --duration must be positive; --count and --rate must not be negative", usage.HelpFor(c))
	}
	if !c.Bool("yes") {
		if err := warnOfTraffic(c); err != nil {
			return err
		}
	}
	defer b.forget(c)
	b.begin(0)
	ctx, cancel := context.WithTimeout(c.Context, c.Duration("duration"))
	defer cancel()
	shown := make(chan struct{})
	go func() {
		defer close(shown)
		b.show(ctx, newLiveLine(c.App.ErrWriter))
	}()
	err := b.run(b, ctx)
	seconds := b.elapsed().Seconds()
	cancel()
	<-shown
	if err != nil && (b.done.Load() == 0 || c.Context.Err() != nil) {
		return err
	}
	ms := func(d time.Duration) float64 {
		return float64(d.Round(10*time.Microsecond)) / float64(time.Millisecond)
	}
	r := benchResult{
		Bench: k.name, Clients: k.clients, Done: b.done.Load(), Failed: b.failed.Load(), Seconds: seconds, PerSecond: float64(b.done.Load()) / seconds,
		HalfMS: ms(b.took.quantile(0.5)), MostMS: ms(b.took.quantile(0.99)), LongestMS: ms(b.took.quantile(1)),
	}
	return list(p, r, []benchResult{r}, []string{"BENCH", "CLIENTS", strings.ToUpper(k.unit), "FAILED", "SECONDS", "PER SECOND", "P50", "P99", "MAX"}, func(r benchResult) []string {
		return []string{
			r.Bench, fmt.Sprint(r.Clients), fmt.Sprint(r.Done), fmt.Sprint(r.Failed), fmt.Sprintf("%.1f", r.Seconds), fmt.Sprintf("%.0f", r.PerSecond),
			fmt.Sprintf("%g ms", r.HalfMS), fmt.Sprintf("%g ms", r.MostMS), fmt.Sprintf("%g ms", r.LongestMS),
		}
	})
}

// begin starts the measured part, of which so much is wanted; 0 if that is not known yet.
func (b *bench) begin(wanted int) {
	b.wanted.Store(int64(wanted))
	b.measured.Store(time.Now().UnixNano())
}

func (b *bench) elapsed() time.Duration { return time.Since(time.Unix(0, b.measured.Load())) }

// show keeps the live line until ctx ends.
func (b *bench) show(ctx context.Context, line liveLine) {
	defer line.clear()
	tick := time.NewTicker(liveEvery)
	defer tick.Stop()
	end, _ := ctx.Deadline()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		done := b.done.Load()
		rate := float64(done) / b.elapsed().Seconds()
		left := time.Until(end)
		if wanted := b.wanted.Load(); wanted > 0 && rate > 0 {
			left = min(left, time.Duration(float64(wanted-done)/rate*float64(time.Second)))
		}
		line.show("%s: %d %s, %.0f per second, %v left", b.name, done, b.unit, rate, max(left, 0).Round(time.Second))
	}
}

// forget deletes the topic.
func (b *bench) forget(c *cli.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c.Context), benchGrace)
	defer cancel()
	if err := b.client.Admin().DeleteTopic(ctx, b.topic); err != nil && protocol.CodeOf(err) != protocol.NoSuchTopic {
		_, _ = fmt.Fprintf(c.App.ErrWriter, "pushctl: topic %s was not deleted (%v); delete it with 'pushctl topics rm'\n", b.topic, err)
	}
}

// warnOfTraffic gives time to think again before a cluster that others use is loaded. Scripts have to say --yes.
func warnOfTraffic(c *cli.Context) error {
	get, err := newGetter(c)
	if err != nil {
		return err
	}
	defer get.client.CloseIdleConnections()
	servers, err := serverURLs(c)
	if err != nil {
		return err
	}
	text, err := get.get(c.Context, servers[0]+"/v1/stats?since=1m")
	var stats protocol.Stats
	if err == nil {
		err = json.Unmarshal(text, &stats)
	}
	if err != nil {
		if _, refused := errors.AsType[*statusError](err); !refused {
			return fmt.Errorf("%w: %w", client.ErrUnreachable, err)
		}
		return warn(c, "this token lacks the permission to check for other clients (GET /v1/stats)")
	}
	published, readers := traffic(&stats)
	if published == 0 && readers == 0 {
		return nil
	}
	return warn(c, fmt.Sprintf("the cluster has other clients: %d subscribers, and %.0f events published per second", readers, published))
}

func warn(c *cli.Context, why string) error {
	if newLiveLine(c.App.ErrWriter).out == nil {
		return usage.New(why+"; pass --yes to run the benchmark anyway", usage.HelpFor(c))
	}
	_, _ = fmt.Fprintf(c.App.ErrWriter, "pushctl: %s.\npushctl: The benchmark begins in %v; Ctrl-C cancels it.\n", why, benchWarning)
	select {
	case <-c.Context.Done():
		return c.Context.Err()
	case <-time.After(benchWarning):
		return nil
	}
}

// payload is an event's: when it was made, and as many bytes as asked for.
func (b *bench) payload() []byte {
	stamp := fmt.Sprintf("%020d ", time.Now().UnixNano())
	return []byte(stamp + strings.Repeat("x", b.size-len(stamp)))
}

// arrived notes an event by its payload.
func (b *bench) arrived(payload []byte) {
	made, err := strconv.ParseInt(string(payload[:min(len(payload), 20)]), 10, 64) // with leading zeros, which Sscan takes for octal
	if err != nil {
		return
	}
	b.took.add(time.Since(time.Unix(0, made)))
	b.done.Add(1)
}

// each runs f for every client at once, and returns the first error.
func (b *bench) each(f func(i int) error) error {
	errs := make([]error, b.clients)
	var wg sync.WaitGroup
	for i := range b.clients {
		wg.Go(func() { errs[i] = f(i) })
	}
	wg.Wait()
	return cmp.Or(errs...)
}

// traffic returns how much was published a second, and how many clients read just now.
func traffic(s *protocol.Stats) (published float64, readers int) {
	if len(s.Cluster) == 0 {
		return 0, 0
	}
	for _, v := range s.Cluster {
		published += float64(v.Published)
	}
	for transport, n := range s.Cluster[len(s.Cluster)-1].Connections {
		if transport != protocol.TransportHTTP {
			readers += n
		}
	}
	return published / (float64(len(s.Cluster)) * float64(s.StepMS) / 1000), readers
}
