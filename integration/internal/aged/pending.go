package aged

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol/wire"
)

// LastWithoutSchedules is the last release that has no scheduled events.
const LastWithoutSchedules = "55aca037"

const (
	pendingTopic  = "pending.reminders"
	heldByWebhook = "held.webhook"
)

// storePending schedules an event, and adds to a backlog that only a paused webhook keeps. stage is as for storeApplications.
func (a *History) storePending(p *harness.Process, stage string) {
	p.T.Helper()
	if a.HeldByWebhook == 0 {
		p.Put("/v1/policies/"+heldByWebhook, `{`+century+`}`)
		id := p.Register(harness.NewReceiver(p.T, nil), fmt.Sprintf(`"topics":[%q]`, heldByWebhook)).ID
		p.Change(http.MethodPost, "/v1/webhooks/"+id+"/pause", "")
	}
	PublishOffsets(p, heldByWebhook, Offsets{a.HeldByWebhook + 1, a.HeldByWebhook + heldPerStage}, 0)
	a.HeldByWebhook += heldPerStage
	if a.Due.IsZero() {
		a.Due = time.Now().UTC().AddDate(0, 0, 365).Truncate(time.Second)
	}
	p.Change(http.MethodPost, fmt.Sprintf("/v1/topics/%s/events?id=%s&publish_at=%d", pendingTopic, stage, a.Due.Unix()), `"`+stage+`"`)
	a.Pending = append(a.Pending, stage)
}

// WantPending checks what storePending has stored. A recorded data set outlives the longest delay, and then has
// published its events.
func (a *History) WantPending(p *harness.Process) {
	p.T.Helper()
	if len(a.Pending) == 0 {
		return
	}
	p.Wait("the webhook's backlog and the scheduled events", func() error {
		if got, want := rangesOf(p, p.Everything(heldByWebhook))[heldByWebhook], (Offsets{1, a.HeldByWebhook}); got != want {
			return fmt.Errorf("got offsets %v, want %v", got, want)
		}
		var list struct{ Scheduled []wire.Envelope }
		if time.Now().After(a.Due) {
			list.Scheduled = p.Everything(pendingTopic)
		} else if _, body := p.Ask(http.MethodGet, "/v1/scheduled?topic="+pendingTopic, ""); json.Unmarshal([]byte(body), &list) != nil ||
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
