package dispatch

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode"

	"golang.org/x/net/http/httpguts"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/pacing"
	"github.com/pushd/pushd/broker/internal/registration"
	"github.com/pushd/pushd/broker/internal/sender"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/input"
)

// checkSpec validates a spec and brings it into its stored form. storedTypes are accepted as they are.
func (d *Dispatcher) checkSpec(s *protocol.WebhookSpec, storedTypes []string) error {
	s.URL = sender.EscapeURL(input.Trim(s.URL))
	s.Ordering = cmp.Or(s.Ordering, registration.Parallel)
	s.Format = cmp.Or(s.Format, sender.FormatStandard)
	s.MaxAge = cmp.Or(s.MaxAge, defaultMaxAge.String())
	s.Concurrency = cmp.Or(s.Concurrency, defaultConcurrency)
	s.MaxAttempts = cmp.Or(s.MaxAttempts, defaultAttempts)
	if err := checkTopics(s.Topics); err != nil {
		return err
	}
	if err := d.sender.CheckURL(s.URL, s.Owner); err != nil {
		return err
	}
	if err := checkHeaders(s.Headers); err != nil {
		return err
	}
	if err := cmp.Or(d.formats.Check(s), checkOwner(s.Owner)); err != nil {
		return err
	}
	if s.Verify == nil || *s.Verify {
		s.Verify = nil
	}
	return cmp.Or(checkLimits(s), checkMaxAge(s), checkTypes(s, storedTypes), d.formats.CheckTypes(s, storedTypes))
}

func checkTopics(topics []string) error {
	if len(topics) == 0 {
		return protocol.BadTopic.Errorf(`topics: name at least one topic or pattern, such as ["orders.**"]`)
	}
	_, err := protocol.ParseSelectors(topics)
	return err
}

// checkOwner validates an owner, which is compared with a token's sub byte for byte.
func checkOwner(owner string) error {
	if len(owner) > protocol.MaxLabelBytes || strings.ContainsFunc(owner, unicode.IsControl) {
		return protocol.BadRequest.Errorf("owner %s: must be a token's sub of at most %d bytes, without control characters", protocol.Quote(owner), protocol.MaxLabelBytes)
	}
	return nil
}

// checkMaxAge also rewrites max_age as a Go duration, which every release can read.
func checkMaxAge(s *protocol.WebhookSpec) error {
	age, err := input.Duration(s.MaxAge)
	if err != nil {
		return protocol.BadRequest.Errorf("max_age: %v", err)
	}
	if age <= 0 || age > maxMaxAge {
		return protocol.BadRequest.Errorf("max_age %q: must be above zero and at most %dd, such as 72h", sender.Shorten(s.MaxAge, 64), maxMaxAge/(24*time.Hour))
	}
	if _, err := time.ParseDuration(s.MaxAge); err != nil {
		s.MaxAge = age.String()
	}
	return nil
}

// checkTypes trims and validates new types.
func checkTypes(s *protocol.WebhookSpec, stored []string) error {
	s.Types = slices.Clone(s.Types)
	for i, term := range s.Types {
		if slices.Contains(stored, term) {
			continue
		}
		s.Types[i] = input.Trim(term)
		if err := protocol.CheckTypeTerm(s.Types[i]); err != nil {
			return err
		}
	}
	return nil
}

// reservedHeaders are set by the server, or belong to the connection.
var reservedHeaders = []string{"Connection", "Content-Length", "Content-Type", "Host", "Idempotency-Key", "Keep-Alive", "Te", "Trailer", "Transfer-Encoding", "Upgrade", "User-Agent", "X-Idempotency-Key"}

func checkHeaders(headers map[string]string) error {
	size := 0
	for name, value := range headers {
		size += len(name) + len(value)
		canonical := http.CanonicalHeaderKey(name)
		lower := strings.ToLower(name)
		switch {
		case slices.Contains(reservedHeaders, canonical) || strings.HasPrefix(lower, "webhook-") || strings.HasPrefix(lower, "pushd-") || strings.HasPrefix(lower, "proxy-"):
			return protocol.BadHeader.Errorf("headers: %s is set by the server or is a hop-by-hop header", sender.Shorten(name, 64))
		case !httpguts.ValidHeaderFieldName(name):
			return protocol.BadHeader.Errorf("headers: %q is not a valid header name", sender.Shorten(name, 64))
		case !httpguts.ValidHeaderFieldValue(value):
			return protocol.BadHeader.Errorf("headers: the value of %s has control characters", name)
		}
	}
	if len(headers) > maxHeaders || size > maxHeaderBytes {
		return protocol.BadHeader.Errorf("headers: at most %d headers and %d bytes in total", maxHeaders, maxHeaderBytes)
	}
	return nil
}

func checkLimits(s *protocol.WebhookSpec) error {
	switch {
	case s.Ordering != registration.Parallel && s.Ordering != registration.Ordered:
		return protocol.BadRequest.Errorf("ordering %q: must be parallel, or ordered (by topic)", sender.Shorten(s.Ordering, 64))
	case s.Concurrency < 1 || s.Concurrency > pacing.MaxConcurrency:
		return protocol.BadRequest.Errorf("concurrency %d: must be 1 to %d", s.Concurrency, pacing.MaxConcurrency)
	case !(s.Rate >= 0 && s.Rate <= maxRate):
		return protocol.BadRequest.Errorf("rate: must be 0 (unlimited) to %.0f events per second", maxRate)
	case s.MaxAttempts < 1 || s.MaxAttempts > maxAttempts:
		return protocol.BadRequest.Errorf("max_attempts %d: must be 1 to %d", s.MaxAttempts, maxAttempts)
	case len(s.Types) > maxTypes:
		return protocol.BadRequest.Errorf("types: at most %d", maxTypes)
	case len(s.Description) > maxDescription:
		return protocol.BadRequest.Errorf("description: at most %d bytes", maxDescription)
	}
	return nil
}

// verifies reports whether a registration asks for endpoint verification.
func verifies(s *protocol.WebhookSpec) bool {
	return sender.IsBuiltin(s.Format) && (s.Verify == nil || *s.Verify)
}

// reverify updates the verification state of a registration whose spec has changed.
func reverify(w *catalog.Webhook, before *protocol.WebhookSpec, noVerify bool) {
	moved := registration.HostOf(before.URL) != registration.HostOf(w.Spec.URL)
	if moved {
		w.MaxRate = 0
	}
	if !verifies(&w.Spec) && !w.Verified {
		w.Verified, w.Disabled = true, ""
	} else if verifies(&w.Spec) && !noVerify && (moved || !verifies(before)) {
		w.Verified = false
	}
}
