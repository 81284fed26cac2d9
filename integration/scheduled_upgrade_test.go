//go:build release

package integration

import (
	"fmt"
	"net/http"
	"testing"
)

func TestScheduledEventsWaitForTheLastReleasedNode(t *testing.T) {
	const events, cancel = "/v1/topics/later/events", "/v1/topics/later/scheduled?schedule_key=distant"
	nodes := startRelease(t, lastWithoutSchedules, "")
	last, release := nodes[2], nodes[2].program
	upgrade := func(p *process) {
		p.stop()
		p.program = binary
		serveAll([]*process{p})
	}
	for _, p := range nodes[:2] {
		upgrade(p)
		wantResponse(p, http.MethodPost, events+"?delay=0s", http.StatusConflict, "upgrade_pending")
		wantResponse(p, http.MethodDelete, cancel, http.StatusConflict, "upgrade_pending")
	}
	wantResponse(last, http.MethodPost, events+"?delay=0s", http.StatusBadRequest, "delay")

	upgrade(last)
	for _, p := range nodes {
		p.wait("a scheduled event", func() error {
			if status, body := p.ask(http.MethodPost, events+"?delay=1h&id=distant", "1"); status != http.StatusCreated && status != http.StatusOK {
				return fmt.Errorf("got %d %s", status, body)
			}
			return nil
		})
	}
	wantResponse(last, http.MethodPost, events+"?delay=0s&id=soon", http.StatusCreated, `"due"`)
	for _, p := range nodes {
		if got := p.page("topic=later&after=earliest&wait=20s").Events; len(got) != 1 || got[0].ID != "soon" {
			t.Errorf("%s: got %+v, want only the event that was accepted and is due", p.name, got)
		}
	}

	wantNoRollback(nodes, release)
	for _, p := range nodes {
		p.program = binary
	}
	serveAll(nodes)
	wantResponse(last, http.MethodDelete, cancel, http.StatusNoContent, "") // the attempt to roll back lost nothing
}
