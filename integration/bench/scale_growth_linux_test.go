package bench

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
)

// growthDimensions each create n things and use every one of them, so linear growth from n to 10 n is a factor of 10.
var growthDimensions = []struct {
	name string
	n    int
	args []string
	work func(l *scaleLoad, n int)
}{
	{"topics", 30_000, nil, func(l *scaleLoad, n int) { l.publish(n, numberedTopic("device.%d")) }},
	{"subscriptions", 3000, nil, func(l *scaleLoad, n int) {
		l.subscribeTo(n, 50, `"topics":["user.%d"]`)
		l.deliver(n, numberedTopic("user.%d"))
	}},
	{"patterns", 3000, nil, func(l *scaleLoad, n int) {
		l.subscribeTo(n, 50, `"topics":["user.%d.*"]`)
		l.deliver(n, numberedTopic("user.%d.inbox"))
	}},
	{"filters", 1000, nil, func(l *scaleLoad, n int) { // every filter examines the same 100 events
		l.subscribeTo(n, 1, `"topics":["orders"],"types":["t99","other%d"]`)
		l.publish(100, func(int) string { return "orders" })
		l.await("deliveries", &l.delivered, n)
	}},
	{"policies", 500, nil, func(l *scaleLoad, n int) {
		l.putPolicies(0, n)
		l.publish(n, numberedTopic("tenant.%d.orders"))
	}},
	{"webhooks", 300, harness.OpenFlags, growWebhooks},
	{"members", 300, nil, func(l *scaleLoad, n int) {
		l.subscribeTo(n, 1, `"topics":["room"],"presence":true,"member":"m%d"`)
		l.publish(1, func(int) string { return "room" })
		l.await("deliveries", &l.delivered, n)
	}},
	{"pusher-channels", 3000, []string{"--pusher-app", "1:key:secret"}, func(l *scaleLoad, n int) {
		l.subscribe("/app/key?protocol=7", n, 50, numberedTopic(`{"event":"pusher:subscribe","data":{"channel":"c%d"}}`))
		l.deliver(n, numberedTopic("pusher.1.c%d"))
	}},
}

// growWebhooks registers n webhooks, updates a tenth of them, and delivers one event to each.
func growWebhooks(l *scaleLoad, n int) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { l.delivered.Add(1) }))
	defer server.Close()
	for i := range n {
		var w protocol.Webhook
		if status := l.node.WebhookCall("POST", "", fmt.Sprintf(`{"url":%q,"topics":["tenant.%d.*"]}`, server.URL, i), &w); status != http.StatusCreated {
			l.b.Fatalf("webhook %d: status %d", i, status)
		}
		if i%10 == 0 {
			l.node.Change(http.MethodPatch, "/v1/webhooks/"+w.ID, `{"concurrency":2}`)
		}
	}
	l.deliver(n, numberedTopic("tenant.%d.orders"))
}

// BenchmarkScaleGrowth runs each dimension at N and 10 N on a new node, and reports the growth of CPU time and live heap.
func BenchmarkScaleGrowth(b *testing.B) {
	for _, d := range growthDimensions {
		b.Run(fmt.Sprint(d.name, "/N=", d.n), func(b *testing.B) {
			var cpu, heap [2]float64
			for i, n := range []int{d.n, 10 * d.n} {
				l := newScaleLoad(b, false, d.args...)
				before := l.heap()
				cpu[i] = l.cpu(func() {
					d.work(l, n)
					l.rest()
				})
				heap[i] = l.heap() - before
				l.close()
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(cpu[1], "cpu-ms@10N")
			b.ReportMetric(cpu[1]/cpu[0], "cpu-growth")
			b.ReportMetric(heap[1], "heap-MiB@10N")
			b.ReportMetric(heap[1]/heap[0], "heap-growth")
		})
	}
}
