//go:build ci

package clients

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/pushd/pushd/integration/internal/browser"
	"github.com/pushd/pushd/integration/internal/harness"
)

// With PUSHD_SCREENSHOTS, this test also saves the guide's console.png.
func TestTheConsoleLooksAsPictured(t *testing.T) {
	t.Parallel()
	b, node := browser.Start(t), harness.StartNode(t, "n1")
	u := openConsole(t, b, node, node)
	for order := 4100; order < 4140; order++ {
		for _, step := range []string{"created", "paid", "shipped"} {
			event := fmt.Sprintf(`{"topic":"orders.eu","type":"order.%s","data":{"order":%d,"total":%d,"currency":"EUR"}}`, step, order, 20+order*37%109)
			u.asks(http.MethodPost, "/v1/events", "["+event+"]")
		}
	}
	u.visits("topics/orders.eu", "live 50 events", "order.shipped", `"order":4139`, "24h, 10,000 events, 64 MiB")
	u.wantOffsets(120, 71)
	appPage{t, u.tab}.screenshotAt("console", 1280)
}
