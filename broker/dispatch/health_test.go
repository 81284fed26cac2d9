package dispatch

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

func TestAFormerLeaderDoesNotReportAnOldFailure(t *testing.T) {
	testCluster(t, 2, trusting, func(t *testing.T, c *cluster) {
		c.network.serve("a.example", down)
		w := c.create(protocol.WebhookSpec{})
		c.publish("a", "1")
		time.Sleep(10 * time.Second)
		failing := c.get(w.ID).StateReason
		c.moveLeader()
		time.Sleep(time.Second)
		if got := c.get(w.ID).StateReason; got != failing || !strings.HasPrefix(got, "requests have failed since") {
			t.Errorf("after the transfer: got %q, want the failure %q", got, failing)
		}
		c.network.serve("a.example", func(request) (int, http.Header, error) { return http.StatusOK, nil, nil })
		time.Sleep(time.Minute)
		c.wantLag(w.ID, 0)
		if got := c.get(w.ID).StateReason; got != "" {
			t.Errorf("after the delivery: got %q, want no failure", got)
		}
	})
}
