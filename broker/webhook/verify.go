package webhook

import (
	"net/url"
	"strings"
	"time"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/progress"
	"github.com/pushd/pushd/protocol"
)

// verification asks an endpoint whether it wants events.
type verification struct {
	handshake // belongs to the goroutine that runs it

	tries   int
	began   time.Time // when this node asked first
	next    time.Time
	running bool
}

func hostOfURL(text string) string {
	u, err := url.Parse(text)
	if err != nil {
		return ""
	}
	return u.Scheme + "://" + strings.ToLower(u.Host)
}

// verifyDue asks the endpoints whose time has come. Only the leader of one partition asks an endpoint, so that not
// all nodes do.
func (d *Dispatcher) verifyDue() {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := d.now()
	for id, v := range d.verifying {
		e := d.endpoints[id]
		home := d.catalog.PartitionOf(id)
		if e == nil || v.running || now.Before(v.next) || d.led[home] == nil || !d.led[home].loaded || len(e.secrets) == 0 {
			continue
		}
		v.running = true
		if v.tries++; v.tries == 1 {
			v.began = now
		}
		v.next = now.Add(jitter(min(progress.Backoff(v.tries), maxVerifyDelay)))
		d.spawn(v.verify)
	}
}

// verify runs one handshake and writes its outcome to the catalog.
func (v *verification) verify() {
	d, hook := v.d, v.to.hook
	c := v.run()
	err := d.change(d.running, hook.ID, func(w *catalog.Webhook) error { return v.apply(w, &c) })
	d.mu.Lock()
	defer d.mu.Unlock()
	v.running = false
	if until := d.now().Add(c.retryAfter); c.verdict == throttled && until.After(v.next) {
		v.next = until
		c.reason += "; the next handshake is at " + until.UTC().Format(time.RFC3339) + " (Retry-After)"
	}
	switch e := d.endpoints[hook.ID]; {
	case e == nil:
	case c.reason != "":
		e.noteError(d.now(), "handshake: "+c.reason)
		if err == nil {
			d.notifyOnce(e, stateDisabled, stateID(hook, stateDisabled, hook.Revision), map[string]any{"reason": c.reason})
		}
	case err == nil:
		d.notifyOnce(e, stateVerified, stateID(hook, stateVerified, hook.Revision), nil)
	}
}

// apply changes a registration by the outcome of a handshake, or returns errNotYet.
func (v *verification) apply(w *catalog.Webhook, c *consent) error {
	switch asked := v.to.hook; {
	case w.Verified || hostOfURL(w.Spec.URL) != hostOfURL(asked.Spec.URL):
		return errNotYet // verification was waived, or another host has to agree
	case c.reason == "":
		w.Verified, w.MaxRate = true, c.rate
	case w.Revision != asked.Revision+1:
		return errNotYet // the changed webhook gets its own handshake
	case c.verdict == gone:
		w.Disabled = "the endpoint rejected verification: " + c.reason
	case v.d.now().Sub(v.began) > verifyFor:
		w.Disabled = "the endpoint was not verified within a day (" + waiverHint + "): " + c.reason
	default:
		return errNotYet
	}
	return nil
}

// waiverHint says how to activate a webhook whose endpoint cannot complete the handshake.
const waiverHint = `an admin can skip verification with "verify": false, or pushctl webhooks update ID --no-verify`

// verifies reports whether a registration asks for endpoint verification.
func verifies(s *protocol.WebhookSpec) bool {
	return isBuiltin(s.Format) && (s.Verify == nil || *s.Verify)
}

// reverify updates the verification state of a registration whose spec has changed.
func reverify(w *catalog.Webhook, before *protocol.WebhookSpec, noVerify bool) {
	moved := hostOfURL(before.URL) != hostOfURL(w.Spec.URL)
	if moved {
		w.MaxRate = 0
	}
	if !verifies(&w.Spec) && !w.Verified {
		w.Verified, w.Disabled = true, ""
	} else if verifies(&w.Spec) && !noVerify && (moved || !verifies(before)) {
		w.Verified = false
	}
}

var errNotYet = protocol.Conflict.Errorf("not yet")
