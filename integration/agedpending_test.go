package integration

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/pushd/pushd/protocol/wire"
)

// lastWithoutSchedules is the last release that has no scheduled events.
const lastWithoutSchedules = "55aca037"

const (
	pendingTopic  = "pending.reminders"
	heldByWebhook = "held.webhook"
)

// storePending schedules an event, and adds to a backlog that only a paused webhook keeps. stage is as for storeApplications.
func (a *aged) storePending(p *process, stage string) {
	p.t.Helper()
	if a.HeldByWebhook == 0 {
		p.put("/v1/policies/"+heldByWebhook, `{`+century+`}`)
		id := p.register(newReceiver(p.t, nil), fmt.Sprintf(`"topics":[%q]`, heldByWebhook)).ID
		p.change(http.MethodPost, "/v1/webhooks/"+id+"/pause", "")
	}
	p.publishOffsets(heldByWebhook, offsets{a.HeldByWebhook + 1, a.HeldByWebhook + heldPerStage}, 0)
	a.HeldByWebhook += heldPerStage
	if a.Due.IsZero() {
		a.Due = time.Now().UTC().AddDate(0, 0, 365).Truncate(time.Second)
	}
	p.change(http.MethodPost, fmt.Sprintf("/v1/topics/%s/events?id=%s&publish_at=%d", pendingTopic, stage, a.Due.Unix()), `"`+stage+`"`)
	a.Pending = append(a.Pending, stage)
}

// wantPending checks what storePending has stored. A recorded data set outlives the longest delay, and then has
// published its events.
func (a *aged) wantPending(p *process) {
	p.t.Helper()
	if len(a.Pending) == 0 {
		return
	}
	p.wait("the webhook's backlog and the scheduled events", func() error {
		if got, want := rangesOf(p, p.everything(heldByWebhook))[heldByWebhook], (offsets{1, a.HeldByWebhook}); got != want {
			return fmt.Errorf("got offsets %v, want %v", got, want)
		}
		var list struct{ Scheduled []wire.Envelope }
		if time.Now().After(a.Due) {
			list.Scheduled = p.everything(pendingTopic)
		} else if _, body := p.ask(http.MethodGet, "/v1/scheduled?topic="+pendingTopic, ""); json.Unmarshal([]byte(body), &list) != nil ||
			strings.Count(body, a.Due.Format(time.RFC3339)) != len(a.Pending) {
			return fmt.Errorf("got %s, want %d events that are due at %v", body, len(a.Pending), a.Due)
		}
		for _, id := range a.Pending {
			if !slices.ContainsFunc(list.Scheduled, func(e wire.Envelope) bool { return e.ID == id }) {
				return fmt.Errorf("got %+v, want the event %s", list.Scheduled, id)
			}
		}
		return nil
	})
}
