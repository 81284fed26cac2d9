package webhook

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/pushd/pushd/broker/internal/egress"
	"github.com/pushd/pushd/broker/internal/signing"
	"github.com/pushd/pushd/protocol/input"
)

// CheckOrigin returns an error unless name is a valid [Options.Origin].
func CheckOrigin(name string) error {
	if name = input.Trim(name); name != "" && !egress.IsDNSName(name) {
		return fmt.Errorf("%q is not a DNS name; write it in ASCII without a scheme or port, as in events.example.com", shorten(name, 64))
	}
	return nil
}

// handshake asks an endpoint whether it wants events.
type handshake struct {
	d  *Dispatcher
	to *target
	// ignored is set once the endpoint has returned 2xx to a challenge without solving it. Such an endpoint processes
	// challenges as events, so it gets only OPTIONS from then on.
	ignored bool
}

// consent is the outcome of a handshake.
type consent struct {
	result         // reason is "" if the endpoint agrees
	rate   float64 // events per second that it allows; 0: no limit
}

// run tries the CloudEvents abuse protection (HTTP 1.1 Web Hooks for Event Delivery 1.0.1 §4), then a signed challenge.
func (h *handshake) run() consent {
	r := h.send(http.MethodOptions, outgoing{})
	allowed := r.header.Get("Webhook-Allowed-Origin")
	switch {
	case r.verdict == gone || r.verdict == throttled || r.blocked:
		return consent{result: r}
	case allowed == "*" || strings.EqualFold(allowed, h.d.options.Origin): // the whole name: a prefix is another sender
		return consent{rate: allowedRate(r.header.Get("Webhook-Allowed-Rate"))}
	}
	if !h.ignored {
		r = h.challenge()
	}
	if h.ignored {
		r.reason = "the endpoint returned 2xx but the challenge was not in the response; echo the request's \"challenge\" and resume the webhook " +
			"to get another, or respond to OPTIONS with WebHook-Allowed-Origin: " + h.d.options.Origin
	}
	return consent{result: r}
}

func (h *handshake) challenge() result {
	word, id := rand.Text(), h.to.hook.ID
	body, _ := json.Marshal(map[string]string{"type": "pushd.webhook.verify", "webhook": id, "challenge": word}) // strings always encode
	r := h.send(http.MethodPost, outgoing{id: "verify_" + word, body: body, contentType: "application/json", header: http.Header{"Webhook-Challenge": {word}}})
	if r.verdict != delivered {
		r.reason = "OPTIONS returned no matching WebHook-Allowed-Origin, and the challenge failed: " + r.reason
		return r
	}
	signs := func(s signing.Secret) bool {
		return r.header.Get("Webhook-Challenge-Response") == s.Agreement(id, word)
	}
	h.ignored = !bytes.Contains(r.body, []byte(word)) && !slices.ContainsFunc(h.to.secrets, signs)
	return r
}

func (h *handshake) send(method string, o outgoing) result {
	ctx, cancel := context.WithTimeout(h.d.running, attemptTimeout)
	defer cancel()
	return h.d.send(ctx, method, h.to, &o)
}

// allowedRate converts requests per minute to requests per second.
func allowedRate(s string) float64 {
	if n, err := strconv.ParseUint(strings.TrimSpace(s), 10, 32); err == nil && n > 0 {
		return float64(n) / 60
	}
	return 0
}
