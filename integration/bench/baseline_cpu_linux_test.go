package bench

import (
	"fmt"
	"net/http"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
)

const baselineRounds = 9

// BenchmarkCPUBesideBaseline compares the CPU time of three nodes with that of the program in PUSHD_BASELINE. Both clusters
// run throughout, and take turns. No event has an id.
func BenchmarkCPUBesideBaseline(b *testing.B) {
	baseline := baselineProgram(b)
	clusters := [2]*scaleLoad{startThreeNodes(b, harness.Binary), startThreeNodes(b, baseline)}
	<-time.After(10 * time.Second) // leaders spread, and new formats come into use
	compareCPU(b, clusters, []cpuWorkload{
		{"idle", func(*scaleLoad) { <-time.After(4 * time.Second) }},
		{"single", func(l *scaleLoad) { l.postAtEveryNode(500) }},
		{"batches", func(l *scaleLoad) { l.publish(50_000, func(i int) string { return fmt.Sprint("batch.", i%100) }) }},
	})
}

func baselineProgram(b *testing.B) string {
	baseline := os.Getenv("PUSHD_BASELINE")
	if baseline == "" {
		b.Skip("PUSHD_BASELINE names no other build of pushd")
	}
	return baseline
}

type cpuWorkload struct {
	name string
	run  func(*scaleLoad)
}

// compareCPU runs each workload on this build and on the baseline in turns, and reports the median ratio.
func compareCPU(b *testing.B, clusters [2]*scaleLoad, workloads []cpuWorkload) {
	for _, workload := range workloads {
		var used [2][]float64
		var ratios []float64
		for round := range baselineRounds {
			for _, i := range []int{round % 2, 1 - round%2} {
				used[i] = append(used[i], clusters[i].cpu(func() { workload.run(clusters[i]) }))
			}
			ratios = append(ratios, used[0][round]/used[1][round])
		}
		b.Logf("%s: %.1f ms of CPU per round, baseline %.1f ms; ratios from %.2f to %.2f", workload.name, median(used[0]), median(used[1]), slices.Min(ratios), slices.Max(ratios))
		b.ReportMetric(median(ratios), workload.name+"-ratio")
	}
}

func startThreeNodes(b *testing.B, program string) *scaleLoad {
	nodes := harness.NewNodes(b, 3)
	for _, p := range nodes {
		p.Program = program
	}
	harness.ServeAll(nodes)
	return &scaleLoad{b: b, nodes: nodes, node: nodes[0], front: nodes[0]}
}

// postAtEveryNode has one publisher per node send n events, one at a time.
func (l *scaleLoad) postAtEveryNode(n int) {
	var publishers sync.WaitGroup
	for _, p := range l.nodes {
		publishers.Go(func() {
			for i := range n {
				if status, response, err := p.Post(l.b.Context(), fmt.Sprint(p.Name, ".", i%100), scaleMark); status != http.StatusCreated {
					l.b.Errorf("publish at %s: got %d %s and %v, want 201", p.Name, status, response, err)
					return
				}
			}
		})
	}
	publishers.Wait()
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }
