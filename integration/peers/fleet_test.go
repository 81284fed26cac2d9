package peers

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/peers/internal/cluster"
	"github.com/pushd/pushd/integration/peers/internal/crowd"
	"github.com/pushd/pushd/integration/peers/internal/peer"
	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/report"
	"github.com/pushd/pushd/integration/peers/internal/rig"
	"github.com/pushd/pushd/protocol/client"
)

const (
	fleetSection   = "fleet"
	publishedFleet = 100_000 // the size whose table is in the page
	roomSize       = 100
	personalRate   = 200 // events per second
	roomRate       = 10
	maxFleet       = 1_000_000
	maxPerEdge     = 50_000 // below the default of --max-readers
	maxPerClient   = 25_000 // below the number of ephemeral ports
	spareFiles     = 2000
	maxConnecting  = 100              // per client process
	fleetSpan      = 25 * time.Second // one ping interval
)

// fleet is three storage nodes, edge nodes, and client processes that hold WebSockets to the edges.
type fleet struct {
	b       *testing.B
	sockets int
	secret  []byte // signs the tokens
	storage *cluster.PushdTrio
	edges   cluster.System
	addrs   []string // of the edges
	clients []*proc.Process
	random  *rand.Rand
	table   strings.Builder
}

// BenchmarkFleet holds PUSHD_SOCKETS WebSockets with TLS and tokens, each subscribed to a personal topic and a room, and kills an edge node under load.
// It fails if an event is lost, repeated or out of order, or if a client of another edge is disconnected.
func BenchmarkFleet(b *testing.B) {
	f := startFleet(b)
	empty, emptyStorage, kernel, began := f.edges.Memory(b), f.storage.Memory(b), proc.SlabBytes(b), time.Now()
	f.startClients()
	refused := f.await("subscriptions", func(t tally) bool { return t.Subscribed == f.sockets }).Refused
	fmt.Println()
	f.printf("| %s WebSockets, %d edge nodes | Result |\n|---|---|\n", report.Thousands(f.sockets), len(f.addrs))
	f.printf("| connect and subscribe | %.0f s; %s failed attempts |\n", time.Since(began).Seconds(), report.Thousands(refused))
	f.measureDelivery()
	f.printMemory("edge nodes", f.edges.Memory(b), empty)
	f.printMemory("storage nodes", f.storage.Memory(b), emptyStorage)
	f.printf("| kernel memory per socket, at each end | %.1f KiB |\n", float64(proc.SlabBytes(b)-kernel)/1024/float64(2*f.sockets))
	f.measureRecovery()
	fmt.Printf("\n%s.\n", report.Machine())
	if f.sockets == publishedFleet && !b.Failed() {
		report.StoreSection(b, fleetSection, f.table.String()+"\nOne run.\n")
	}
}

// printf shows rows as they are measured, and adds them to the table.
func (f *fleet) printf(format string, args ...any) {
	fmt.Fprintf(io.MultiWriter(os.Stdout, &f.table), format, args...)
}

// startFleet starts enough edges to hold all sockets after one is killed.
func startFleet(b *testing.B) *fleet {
	b.Helper()
	size := os.Getenv("PUSHD_SOCKETS")
	if size == "" {
		b.Skip("set PUSHD_SOCKETS, or run make fleet")
	}
	sockets, err := strconv.Atoi(size)
	if err != nil || sockets < roomSize || sockets > maxFleet || sockets%roomSize != 0 {
		b.Fatalf("PUSHD_SOCKETS: want a multiple of %d up to %d, got %q", roomSize, maxFleet, size)
	}
	if proc.FileLimit(b) < 2*spareFiles {
		b.Fatalf("the open-file limit is %d; raise ulimit -n to at least %d", proc.FileLimit(b), 2*spareFiles)
	}
	secure := peer.NewSecurity(b, rig.NewCertificate(b))
	f := &fleet{b: b, sockets: sockets, secret: secure.Secret, storage: cluster.StartPushd(b, rig.Build{Binary: rig.PushdBinary}, secure), random: rand.New(rand.NewPCG(1, 1))}
	perEdge := min(proc.FileLimit(b)-spareFiles, maxPerEdge)
	for i := range (sockets+perEdge-1)/perEdge + 1 {
		edge := peer.StartAgent(b, rig.PushdBinary, peer.AgentOptions{Name: fmt.Sprint("e", i+1), Join: f.storage.Seed, Flags: []string{"--role", "edge", "--max-connections", fmt.Sprint(proc.FileLimit(b) - spareFiles/2)}, Secure: secure})
		f.edges.Processes, f.addrs = append(f.edges.Processes, edge.Process), append(f.addrs, edge.Addr)
	}
	return f
}

func (f *fleet) startClients() {
	each := min(proc.FileLimit(f.b)-spareFiles, maxPerClient)
	for from := 0; from < f.sockets; from += each {
		n := len(f.clients)
		config, err := json.Marshal(userRange{From: from, To: min(from+each, f.sockets), Source: net.IPv4(127, 1, byte(n>>8), byte(n)), Edges: f.addrs, Secret: f.secret})
		if err != nil {
			f.b.Fatal(err)
		}
		// A collection scans the stacks of all users, which would count as the servers' latency.
		f.clients = append(f.clients, proc.Start(f.b, []string{usersVariable + "=" + string(config), "GOMAXPROCS=1", "GOGC=400"}, os.Args[0]))
	}
}

// await adds up the clients' tallies until done accepts the sum. It fails when they make no progress.
func (f *fleet) await(what string, done func(tally) bool) (sum tally) {
	for progress := time.Now(); !done(sum); time.Sleep(100 * time.Millisecond) {
		for _, p := range f.clients {
			var t tally
			_, _ = fmt.Fprintln(p.Stdin)
			if err := json.NewDecoder(p.Stdout).Decode(&t); err != nil {
				f.b.Fatalf("waiting for %s: a client process failed: %v", what, err)
			}
			if sum.add(t); t.Subscribed+len(t.Latencies) > 0 {
				progress = time.Now()
			}
		}
		if time.Since(progress) > crowd.Patience {
			f.b.Fatalf("waiting for %s: stuck at %d connections and %d deliveries", what, sum.Subscribed, len(sum.Latencies))
		}
	}
	return sum
}

// publish publishes to random users and rooms at fixed rates. stop waits for the acknowledgements and returns the number of deliveries due.
func (f *fleet) publish() (stop func() int) {
	ctx, cancel := context.WithCancel(f.b.Context())
	var wg sync.WaitGroup
	due := 0
	stop = func() int {
		cancel()
		wg.Wait()
		return due
	}
	f.b.Cleanup(func() { stop() })
	wg.Go(func() {
		const rate = personalRate + roomRate
		for n, at := 0, time.Now(); ctx.Err() == nil; n++ {
			at = at.Add(time.Second / rate)
			time.Sleep(time.Until(at))
			topics := userTopics(f.random.IntN(f.sockets))
			topic, audience := topics[0], 1
			if n%(rate/roomRate) == 0 {
				topic, audience = topics[1], roomSize
			}
			due += audience
			// Latency counts from the scheduled time, so a stalled publisher hides nothing.
			e := client.Event{Topic: topic, ContentType: "application/json", Data: fmt.Appendf(nil, `{"sent":%d,"text":%q}`, at.UnixNano(), crowd.Padding[:90])}
			wg.Go(func() {
				if _, err := f.storage.Publishers[n%len(f.storage.Publishers)].Publish(f.b.Context(), e); err != nil && !f.b.Failed() {
					f.b.Errorf("publish to %s: %v", topic, err)
				}
			})
		}
	})
	return stop
}

func (f *fleet) measureDelivery() {
	edges, storage, stop := f.edges.Clock(f.b), f.storage.Clock(f.b), f.publish()
	time.Sleep(fleetSpan)
	due := stop()
	edges, storage = f.edges.Clock(f.b)-edges, f.storage.Clock(f.b)-storage
	l := f.await(fmt.Sprint(due, " deliveries"), func(t tally) bool { return len(t.Latencies) == due }).Latencies
	f.printf("| latency of %s deliveries | p50 %s ms, p99 %s ms |\n", report.Thousands(due), report.Figure(l.Percentile(50)), report.Figure(l.Percentile(99)))
	f.printf("| CPU of all edge nodes, all storage nodes | %.2f, %.2f cores |\n", edges.Seconds()/fleetSpan.Seconds(), storage.Seconds()/fleetSpan.Seconds())
}

func (f *fleet) measureRecovery() {
	displaced := (f.sockets + len(f.addrs) - 1) / len(f.addrs)
	stop := f.publish()
	time.Sleep(time.Second) // so that events are in flight
	killed := time.Now()
	f.edges.Processes[0].End()
	sum := f.await("reconnects", func(t tally) bool { return t.Subscribed == displaced })
	missing := stop() - len(sum.Latencies)
	sum.add(f.await(fmt.Sprint(missing, " deliveries"), func(t tally) bool { return len(t.Latencies) == missing }))
	f.printf("| from killing an edge until its %s clients have caught up | %.1f s; %s events replayed, none lost |\n",
		report.Thousands(displaced), time.Unix(0, sum.Recovered).Sub(killed).Seconds(), report.Thousands(sum.Replayed))
}

func (f *fleet) printMemory(of string, now, empty int) {
	f.printf("| memory of all %s | %d MiB; %.1f KiB per connection above the %d MiB at startup |\n", of, now>>20, float64(now-empty)/1024/float64(f.sockets), empty>>20)
}
