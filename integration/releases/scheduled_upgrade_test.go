//go:build release

package releases

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/pushd/pushd/integration/internal/aged"
	"github.com/pushd/pushd/integration/internal/harness"
)

func TestScheduledEventsWaitForTheLastReleasedNode(t *testing.T) {
	const events, cancel = "/v1/topics/later/events", "/v1/topics/later/scheduled?schedule_key=distant"
	nodes := aged.StartRelease(t, aged.LastWithoutSchedules, "")
	last, release := nodes[2], nodes[2].Program
	upgrade := func(p *harness.Process) {
		p.Stop()
		p.Program = harness.Binary
		harness.ServeAll([]*harness.Process{p})
	}
	for _, p := range nodes[:2] {
		upgrade(p)
		harness.WantResponse(p, http.MethodPost, events+"?delay=0s", http.StatusConflict, "upgrade_pending")
		harness.WantResponse(p, http.MethodDelete, cancel, http.StatusConflict, "upgrade_pending")
	}
	harness.WantResponse(last, http.MethodPost, events+"?delay=0s", http.StatusBadRequest, "delay")

	upgrade(last)
	for _, p := range nodes {
		p.Wait("a scheduled event", func() error {
			if status, body := p.Ask(http.MethodPost, events+"?delay=1h&id=distant", "1"); status != http.StatusCreated && status != http.StatusOK {
				return fmt.Errorf("got %d %s", status, body)
			}
			return nil
		})
	}
	harness.WantResponse(last, http.MethodPost, events+"?delay=0s&id=soon", http.StatusCreated, `"due"`)
	for _, p := range nodes {
		if got := p.Page("topic=later&after=earliest&wait=20s").Events; len(got) != 1 || got[0].ID != "soon" {
			t.Errorf("%s: got %+v, want only the event that was accepted and is due", p.Name, got)
		}
	}

	wantNoRollback(nodes, release)
	for _, p := range nodes {
		p.Program = harness.Binary
	}
	harness.ServeAll(nodes)
	harness.WantResponse(last, http.MethodDelete, cancel, http.StatusNoContent, "") // the attempt to roll back lost nothing
}
