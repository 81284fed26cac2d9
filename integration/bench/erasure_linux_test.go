package bench

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

const keepEverything = `{"max_events":10000000,"max_bytes":10000000000}`

func BenchmarkScaleErasure(b *testing.B) {
	b.Run("lone", benchmarkLoneErasure)
	b.Run("million", benchmarkAMillionErasures)
	b.Run("steady", benchmarkSteadyErasures)
}

func eraseAt(p *harness.Process, topic string, epoch uint64, offsets ...uint64) {
	body, _ := json.Marshal(map[string]any{"epoch": epoch, "offsets": offsets}) // numbers always encode
	p.Change(http.MethodPost, "/v1/topics/"+topic+"/erase", string(body))
}

// numberAfter returns the number that follows a label in a text.
func numberAfter(b *testing.B, label string, read func() ([]byte, error)) float64 {
	text, err := read()
	found := regexp.MustCompile(label + `(\d+)`).FindSubmatch(text)
	if err != nil || found == nil {
		b.Fatalf("found no %q: %v", label, err)
	}
	n, _ := strconv.ParseFloat(string(found[1]), 64) // it has only digits
	return n
}

// awaitAbsence waits until no file of some nodes has a text.
func awaitAbsence(b *testing.B, text string, nodes ...*harness.Process) {
	has := func(p *harness.Process) bool {
		return slices.ContainsFunc(slices.Concat(p.Files("*"), p.Files("*/*"), p.Files("*/*/*")), func(path string) bool {
			content, _ := os.ReadFile(path) // a directory or a file that is gone has none
			return bytes.Contains(content, []byte(text))
		})
	}
	look := time.Tick(2 * time.Second)
	for began := time.Now(); slices.ContainsFunc(nodes, has); <-look {
		if time.Since(began) > 15*time.Minute {
			b.Fatalf("a file still has %q", text)
		}
	}
}

func benchmarkLoneErasure(b *testing.B) {
	const secret = "4111-1111-1111"
	nodes := harness.StartCluster(b, 3)
	stored := nodes[0].Store("room", secret)
	for range 60 { // nearly fills the segment
		nodes[0].Store("room", strings.Repeat("x", 1e6))
	}
	began := time.Now()
	eraseAt(nodes[1], "room", stored.Epoch, stored.Offset)
	awaitAbsence(b, secret, nodes...)
	b.ReportMetric(time.Since(began).Seconds(), "s-on-disk")
}

func benchmarkSteadyErasures(b *testing.B) {
	const erasures, period = 150, 10 * time.Second
	p := harness.StartNode(b, "n1")
	p.Put("/v1/policies/room.*", keepEverything)
	var stored []wire.PublishResult
	for i := range 4000 {
		stored = append(stored, p.Store(fmt.Sprint("room.", i%100), strings.Repeat("x", 250_000)))
	}
	written := func() float64 {
		return numberAfter(b, "\nwrite_bytes: ", func() ([]byte, error) { return os.ReadFile(fmt.Sprintf("/proc/%d/io", p.Cmd.Process.Pid)) })
	}
	before, began, tick := written(), time.Now(), time.Tick(period)
	for _, i := range rand.New(rand.NewPCG(1, 1)).Perm(len(stored))[:erasures] {
		eraseAt(p, stored[i].Topic, stored[i].Epoch, stored[i].Offset)
		<-tick
	}
	b.ReportMetric((written()-before)/(1<<20)/time.Since(began).Minutes(), "MiB/min")
}

// publishP99 publishes 50 events a second to each node during some work, and returns each node's p99 in milliseconds.
func publishP99(b *testing.B, work func(), nodes ...*harness.Process) (p99 []float64) {
	ctx, stop := context.WithCancel(b.Context())
	defer stop()
	results := make([]chan float64, len(nodes))
	for i, p := range nodes {
		results[i] = make(chan float64, 1)
		go func() {
			var took []time.Duration
			for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil || took == nil; <-tick {
				began := time.Now()
				if !p.TryPublish("other", "x") {
					b.Errorf("%s refused a publish", p.Name)
				}
				took = append(took, time.Since(began))
			}
			slices.Sort(took)
			results[i] <- took[len(took)*99/100].Seconds() * 1000
		}()
	}
	work()
	stop()
	for _, result := range results {
		p99 = append(p99, <-result)
	}
	return p99
}

// benchmarkAMillionErasures has a second node as a control, which shares the machine's noise and erases nothing.
func benchmarkAMillionErasures(b *testing.B) {
	const events, batch, secret = 1_000_000, protocol.MaxEraseOffsets, "4111-1111-1111"
	p, control := harness.StartNode(b, "n1", "--partitions", "1"), harness.StartNode(b, "control", "--partitions", "1")
	p.Put("/v1/policies/room", keepEverything)
	epoch := p.Store("room", "first").Epoch
	event := fmt.Sprintf(`{"topic":"room","data":%q}`, secret+strings.Repeat("x", 100))
	for range events / batch {
		p.Change(http.MethodPost, "/v1/events", "["+strings.Repeat(event+",", batch-1)+event+"]")
	}
	heap := func() float64 {
		return numberAfter(b, "# HeapAlloc = ", func() ([]byte, error) { return p.Get("/debug/pprof/heap?gc=1&debug=1") }) / (1 << 20)
	}
	<-time.After(35 * time.Second) // the newest events leave the memory
	before, began := heap(), time.Now()
	erasing := publishP99(b, func() {
		for chunk := range slices.Chunk(rand.New(rand.NewPCG(1, 1)).Perm(events), batch) {
			var offsets []uint64
			for _, i := range chunk {
				offsets = append(offsets, uint64(i+2))
			}
			eraseAt(p, "room", epoch, offsets...)
		}
	}, p, control)
	b.ReportMetric(events/time.Since(began).Seconds(), "erased/s")
	b.ReportMetric(heap()-before, "heap-MiB-erased")
	rewriting := publishP99(b, func() { awaitAbsence(b, secret, p) }, p, control)
	b.ReportMetric(heap()-before, "heap-MiB-rewritten")
	for name, p99 := range map[string][]float64{"erasing": erasing, "rewriting": rewriting} {
		b.ReportMetric(p99[0], "p99-ms-"+name)
		b.ReportMetric(p99[1], "control-p99-ms-"+name)
	}
}
