package peers

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/peers/internal/crowd"
	"github.com/pushd/pushd/integration/peers/internal/peer"
	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/report"
	"github.com/pushd/pushd/integration/peers/internal/rig"
	"github.com/pushd/pushd/protocol"
)

const overheadSection = "overhead"

// BenchmarkOverhead measures what features cost a node while they have little to do.
func BenchmarkOverhead(b *testing.B) {
	runOverloads(b, overheadSection, []overload{
		{"tracing", "a collector of traces, with 1% of publishes sampled", runTracing},
		{"paused", "4,000 paused webhooks", runPausedWebhooks},
	})
}

func runTracing(t *trial) {
	var exports atomic.Int64
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		exports.Add(1)
	}))
	defer collector.Close()
	proc.DivideCPUs(t.B)
	v := rig.Build{Binary: t.binary}
	node := peer.Pushd(v)
	plain := node.Start(t.B)
	t.Setenv("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", collector.URL+"/v1/traces")
	t.Setenv("OTEL_TRACES_SAMPLER", "parentbased_traceidratio")
	t.Setenv("OTEL_TRACES_SAMPLER_ARG", "0.01")
	t.Setenv("OTEL_BSP_SCHEDULE_DELAY", "200") // ms, so that the exports are part of each round
	traced := node.Start(t.B)
	var ratios []float64
	for range 3 * rig.Rounds(t.B) {
		ratios = append(ratios, measureRequests(t.B, traced, crowd.Post, 64)/measureRequests(t.B, plain, crowd.Post, 64))
	}
	if exports.Load() == 0 {
		t.Fatal("the collector got no spans")
	}
	t.report("CPU per POST", "%.2f× that without a collector", rig.Median(ratios))
}

func runPausedWebhooks(t *trial) {
	hosts, to := t.scaled(4000), startEndpoints(t.B)
	node := t.start(to.agentOptions())
	admin := node.Client(t.B).Admin()
	rig.InParallel(t.B, hosts, 64, func(host int) error {
		w, err := admin.AddWebhook(t.Context(), protocol.WebhookSpec{URL: to.url(host, 0), Topics: []string{itemTopic(host)}})
		if err == nil {
			_, err = admin.PauseWebhook(t.Context(), w.ID)
		}
		return err
	})
	idle := func() string {
		time.Sleep(5 * time.Second)
		return report.Figure(node.PercentOfCore(t.B, func() { time.Sleep(10 * time.Second) }))
	}
	without := idle()
	publishToHosts(t, hosts, hosts)
	t.report("CPU without events, and with one waiting for each", "%s%% and %s%% of a core", without, idle())
}
