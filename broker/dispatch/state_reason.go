package dispatch

import (
	"time"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/delivery"
	"github.com/pushd/pushd/broker/internal/registration"
	"github.com/pushd/pushd/protocol"
)

const awaitsVerification = `events wait for verification; return the request's "challenge" in the response body, then resume the webhook`

// advise returns the text for an admin, or that for an owner, who cannot act on the server.
func (c caller) advise(admin, owner string) string {
	if c.owner == "" {
		return admin
	}
	return owner
}

// stateReason says why a registration's state holds up its events, and what the caller can do about it.
func (c caller) stateReason(w *catalog.Webhook) string {
	waiver := ""
	if !w.Verified {
		waiver = c.advise(registration.WaiverHint, "")
	}
	switch registration.State(w) {
	case protocol.WebhookVerifying:
		return registration.JoinReasons(awaitsVerification, waiver)
	case protocol.WebhookPaused:
		return "paused; events wait"
	case protocol.WebhookDisabled:
		return registration.JoinReasons(w.Disabled, "events wait until the webhook is resumed", waiver)
	}
	return ""
}

// endpointReason says what is wrong with the endpoint of an active webhook, "" if it works.
func endpointReason(r *delivery.Report, lag protocol.WebhookLag, now time.Time) string {
	switch {
	case r.Hold > now.UnixMilli():
		return "the endpoint asked to wait (429 or Retry-After) until " + time.UnixMilli(r.Hold).UTC().Format(time.RFC3339) + "; resume the webhook to retry sooner"
	case r.Failing != 0:
		next := "retrying with backoff"
		if lag.Events == 0 {
			next = "no event awaits a retry"
		}
		return "requests have failed since " + time.UnixMilli(r.Failing).UTC().Format(time.RFC3339) + "; " + next
	}
	return ""
}
