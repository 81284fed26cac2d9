package webpush

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/pushd/pushd/broker/dispatch"
	"github.com/pushd/pushd/protocol/input"
)

const userAgent = "pushd-webpush/1"

// result is what became of one attempt to send a message to a device. The values label a metric.
type result string

const (
	delivered result = "delivered" // the push service has accepted it
	gone      result = "gone"      // the subscription has ended
	refused   result = "refused"   // with a status that another attempt is unlikely to change
	failed    result = "failed"    // with another status, or without a response
	deferred  result = "deferred"  // the service had no free slot, or this node had no free connection or is stopping
	removed   result = "removed"   // the device was removed while the message waited; not counted
)

// attempt is a result with its details.
type attempt struct {
	result     result
	failure    string // of refused and failed; safe to store and to log
	retryAfter time.Duration
}

func failure(err error) attempt { return attempt{result: failed, failure: err.Error()} }

// post sends a message to a device in a slot of its push service.
func (s *Service) post(ctx context.Context, in *slot, at endpoint, d *device, m *message) (a attempt) {
	limited, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req, err := s.newRequest(limited, in, at, d, m)
	if err != nil {
		return failure(err)
	}
	finish := in.measure()
	defer func() { finish(a.needsRetry()) }()
	resp, err := s.transport.RoundTrip(req)
	switch {
	case err == nil:
		defer resp.Body.Close()
		body, _ := io.ReadAll(io.LimitReader(resp.Body, maxReadBytes)) // the status stands without it
		return interpret(at, resp, string(body), s.o.Now())
	case ctx.Err() != nil, errors.Is(err, dispatch.ErrNoConnection):
		return attempt{result: deferred}
	case limited.Err() != nil:
		return failure(fmt.Errorf("%s did not respond within %v", at.service, requestTimeout))
	}
	return failure(fmt.Errorf("the request to %s failed%s", at.service, quote(at, err.Error())))
}

func (s *Service) newRequest(ctx context.Context, in *slot, at endpoint, d *device, m *message) (*http.Request, error) {
	to, err := parseRecipient(d.Keys)
	if err != nil {
		return nil, err
	}
	body, err := to.encrypt(m.payload)
	if err != nil {
		return nil, fmt.Errorf("encrypt the payload: %w", err)
	}
	now := s.o.Now()
	authorization, err := in.authorization(now, func(expires time.Time) (string, error) {
		return s.o.Key.authorization(at.origin(), s.o.Subject, expires)
	})
	if err != nil {
		return nil, fmt.Errorf("sign the VAPID token: %w", err)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, d.Endpoint, bytes.NewReader(body))
	if err != nil { // it contains the URL
		return nil, fmt.Errorf("the endpoint at %s is not a valid URL", at.service)
	}
	h := req.Header
	h.Set("Authorization", authorization)
	h.Set("Content-Encoding", "aes128gcm")
	h.Set("Content-Type", "application/octet-stream")
	h.Set("User-Agent", userAgent)
	h.Set("TTL", strconv.Itoa(m.ttlSeconds(now)))
	if m.urgency != "" {
		h.Set("Urgency", m.urgency)
	}
	if m.collapse != "" {
		h.Set("Topic", m.collapse)
	}
	return req, nil
}

// interpret returns what a push service's response means.
func interpret(at endpoint, resp *http.Response, body string, now time.Time) attempt {
	status := resp.StatusCode
	switch {
	case status/100 == 2:
		return attempt{result: delivered}
	case status == http.StatusNotFound, status == http.StatusGone:
		return attempt{result: gone}
	}
	reason := cmp.Or(body, resp.Header.Get("X-WNS-Error-Description")) // where Microsoft's service gives it
	a := failure(fmt.Errorf("%s responded with %d %s%s", at.service, status, http.StatusText(status), quote(at, reason)))
	if a.retryAfter = dispatch.RetryAfter(resp.Header, now); isRefusal(status) {
		a.result = refused
	}
	if status == http.StatusUnauthorized || status == http.StatusForbidden {
		a.failure += "; check --webpush-subject, and that every node has the key with which the browser subscribed"
	}
	return a
}

// isRefusal reports whether another attempt is unlikely to change a status. Microsoft's service throttles with 406.
func isRefusal(status int) bool {
	switch status {
	case http.StatusNotAcceptable, http.StatusRequestTimeout, http.StatusTooManyRequests:
		return false
	}
	return status/100 == 4
}

// quote returns ": " and the beginning of a text that a push service may have written, on one line. It returns "" if that
// repeats a credential of the request.
func quote(at endpoint, text string) string {
	text = shorten(strings.Join(strings.Fields(text), " "), maxQuotedBytes)
	if text == "" || at.isQuotedIn(text) || strings.Contains(text, "eyJ") { // every JWT begins so
		return ""
	}
	return ": " + input.EscapeLine(text)
}

// shorten returns valid UTF-8 of at most so many bytes.
func shorten(text string, most int) string {
	return strings.ToValidUTF8(text[:min(len(text), most)], "")
}
