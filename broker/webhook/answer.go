package webhook

import (
	"math"
	"math/rand/v2"
	"net/http"
	"net/mail"
	"strconv"
	"strings"
	"time"

	"github.com/pushd/pushd/protocol"
)

// outcome is what an attempt means for its event and its endpoint.
type outcome uint8

const (
	delivered      outcome = iota
	filtered               // the webhook does not want events of this topic or type: nothing was sent
	vanished               // the event is not retained any more: nothing was sent
	unread                 // the event could not be read: nothing was sent
	unsent                 // no connection was free
	canceled               // this node no longer leads the partition, or the webhook was changed
	failed                 // try again
	malformed              // the endpoint says that the event itself is bad
	refusedForGood         // the endpoint never wants this event again
	throttled              // the endpoint wants nothing for a while
	gone                   // the endpoint wants nothing any more
)

// result is how an attempt ended.
type result struct {
	verdict    outcome
	blamed     bool // the failure is certainly the endpoint's fault, not the event's
	blocked    bool // the address is not allowed: nothing was sent
	byProxy    bool // the outbound proxy has failed
	status     int  // 0: there was no answer
	reason     string
	retryAfter time.Duration
	body       []byte       // the beginning of the answer
	header     http.Header  // of the response
	gap        protocol.Gap // that the request told of; zero: none
	took       time.Duration
	at         time.Time

	unconcealed *result // for admins; nil: nothing is concealed
}

// blamesEvent reports whether the endpoint is up and has refused the request. A 500 can also mean that it is down.
func (r *result) blamesEvent() bool {
	return r.verdict == refusedForGood || r.status/100 == 4 && r.status != http.StatusRequestTimeout && !r.blamed
}

// interpretAnswer returns what an HTTP answer means. Only 2xx is success, whatever the body says.
func interpretAnswer(status int, h http.Header, now time.Time) (r result) {
	r.status = status
	r.retryAfter = parseRetryAfter(h.Get("Retry-After"), now)
	if status >= 200 && status < 300 {
		r.verdict = delivered
		return r
	}
	r.verdict, r.reason = failed, strconv.Itoa(status)+" "+http.StatusText(status)
	switch wish := strings.ToLower(h.Get("Webhook-Delivery")); {
	case status == http.StatusGone || wish == "disable":
		r.verdict = gone
	case wish == "abort-message":
		r.verdict = refusedForGood
	case status == http.StatusTooManyRequests || r.retryAfter > 0:
		r.verdict, r.blamed = throttled, true
	case status == http.StatusRequestEntityTooLarge, status == http.StatusUnsupportedMediaType, status == http.StatusUnprocessableEntity:
		r.verdict = malformed
	case status == http.StatusBadGateway, status == http.StatusServiceUnavailable, status == http.StatusGatewayTimeout:
		r.blamed = true
	case status >= 300 && status < 400:
		r.reason += ", not followed"
		if to := h.Get("Location"); to != "" {
			r.reason += ": " + shorten(to, 200)
		}
	}
	return r
}

// parseRetryAfter reads seconds or a date (RFC 9110 §10.2.3), and rounds fractions up. It returns 0 for anything else.
func parseRetryAfter(s string, now time.Time) time.Duration {
	if s == "" { // as in most responses; each of some fifty date layouts would allocate an error
		return 0
	}
	if seconds, err := strconv.ParseFloat(s, 64); err == nil && strings.Trim(s, "0123456789.") == "" {
		return time.Duration(min(math.Ceil(seconds), maxRetryAfter.Seconds())) * time.Second
	}
	at, err := http.ParseTime(s)
	if err != nil {
		at, err = mail.ParseDate(s) // with a numeric zone
	}
	if err != nil {
		at, err = time.Parse(time.RFC3339, s)
	}
	if err == nil {
		return min(max(at.Sub(now), 0), maxRetryAfter)
	}
	return 0
}

// jitter returns a random time between 0.8 and 1.2 times d.
func jitter(d time.Duration) time.Duration { return d*4/5 + rand.N(d*2/5+1) }

func shorten(s string, most int) string {
	if len(s) > most {
		s = s[:most] + "…"
	}
	return strings.ToValidUTF8(s, "\uFFFD")
}
