//go:build ci

package clients

import (
	"fmt"
	"math"
	"os"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/browser"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol/client"
)

// With PUSHD_SCREENSHOTS, this test first fills the charts for 16 minutes, and then saves the guide's console.png.
func TestTheConsoleLooksAsPictured(t *testing.T) {
	t.Parallel()
	b, nodes := browser.Start(t), harness.StartCluster(t, 3)
	for i, via := range []client.Transport{client.WebSocket, client.WebSocket, client.WebSocket, client.SSE, client.SSE, client.LongPoll} {
		sub, err := harness.NewTestClient(t, nodes, i).Subscribe(t.Context(), client.SubscribeOptions{Topics: []string{"orders.eu"}, Transport: via})
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			defer sub.Close()
			for range sub.All(t.Context()) {
			}
		}()
	}
	rate, filling := 10.0, time.Duration(0)
	if os.Getenv("PUSHD_SCREENSHOTS") != "" {
		rate, filling = 200, 16*time.Minute
	}
	load := harness.NewLoad(t)
	load.Publish("orders.eu", 1, publishInWaves(t, harness.NewTestClient(t, nodes, 0), rate))
	load.WaitFor(20)
	time.Sleep(filling)
	u := openConsole(t, b, nodes[0], nodes[1])
	u.sees("Healthy. 3 nodes, 3 partitions with 3 replicas each.", "Throughput", "Publish latency", "Nodes and partitions")
	u.run(`document.body.style.zoom = "85%"`) // so that the nodes fit
	appPage{t, u.tab}.screenshotAt("console", 1280)
	u.visits("topics/orders.eu", "live", fmt.Sprint(load.Stop()["orders.eu"]), "24h, 10,000 events, 64 MiB")
}

// publishInWaves paces a publisher at a rate that varies around a mean, in events per second.
func publishInWaves(t *testing.T, c *client.Client, mean float64) func([]client.Event) error {
	began := time.Now()
	return func(events []client.Event) error {
		perSecond := mean + mean/2*math.Sin(time.Since(began).Minutes()*2)
		time.Sleep(time.Duration(float64(time.Second) / perSecond))
		_, err := c.PublishEvent(t.Context(), events[0], client.PublishOptions{})
		return err
	}
}
