package webhook

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"golang.org/x/net/http/httpguts"

	"github.com/pushd/pushd/broker/internal/egress"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/input"
)

// Orderings and formats.
const (
	orderingParallel  = "parallel"
	orderingOrdered   = "ordered"
	formatStandard    = "standard"
	formatCloudEvents = "cloudevents"
	formatEnvelope    = "envelope"
)

// checkSpec validates a spec and brings it into its stored form. storedTypes are accepted as they are.
func (d *Dispatcher) checkSpec(s *protocol.WebhookSpec, storedTypes []string) error {
	s.URL = escapeURL(input.Trim(s.URL))
	s.Ordering = cmp.Or(s.Ordering, orderingParallel)
	s.Format = cmp.Or(s.Format, formatStandard)
	s.MaxAge = cmp.Or(s.MaxAge, defaultMaxAge.String())
	s.Concurrency = cmp.Or(s.Concurrency, defaultConcurrency)
	s.MaxAttempts = cmp.Or(s.MaxAttempts, defaultAttempts)
	if err := checkTopics(s.Topics); err != nil {
		return err
	}
	if err := d.checkURL(s.URL, s.Owner); err != nil {
		return err
	}
	if err := checkHeaders(s.Headers); err != nil {
		return err
	}
	if err := cmp.Or(d.formats.check(s, d.options.Applications), checkOwner(s.Owner, d.options.Applications)); err != nil {
		return err
	}
	if s.Verify == nil || *s.Verify {
		s.Verify = nil // older nodes do not know the field
	} else if !d.options.Upgraded() {
		return protocol.UpgradePending.Errorf(`"verify": false needs every node to be upgraded; retry when the upgrade is complete`)
	}
	return cmp.Or(checkLimits(s), checkMaxAge(s), checkTypes(s, storedTypes, d.options.Upgraded()), d.formats.checkTypes(s, storedTypes))
}

func checkTopics(topics []string) error {
	if len(topics) == 0 {
		return protocol.BadTopic.Errorf(`topics: name at least one topic or pattern, such as ["orders.**"]`)
	}
	_, err := protocol.ParseSelectors(topics)
	return err
}

// checkOwner validates an owner, which is compared with a token's sub byte for byte.
func checkOwner(owner string, supported func() bool) error {
	switch {
	case len(owner) > protocol.MaxLabelBytes || strings.ContainsFunc(owner, unicode.IsControl):
		return protocol.BadRequest.Errorf("owner %s: must be a token's sub of at most %d bytes, without control characters", protocol.Quote(owner), protocol.MaxLabelBytes)
	case owner != "" && !supported():
		return protocol.UpgradePending.Errorf("webhook owners need every node to be upgraded; retry when the upgrade is complete")
	}
	return nil
}

// escapeURL percent-encodes the characters in a URL's path and query that browsers encode in both.
func escapeURL(text string) string {
	_, rest, _ := strings.Cut(text, "://")
	path := strings.IndexAny(rest, "/?")
	if path < 0 {
		return text
	}
	out := []byte(text[:len(text)-len(rest)+path])
	for _, c := range []byte(rest[path:]) {
		if c >= utf8.RuneSelf || strings.IndexByte(` "<>`, c) >= 0 {
			out = fmt.Appendf(out, "%%%02X", c)
		} else {
			out = append(out, c)
		}
	}
	return string(out)
}

// checkMaxAge also rewrites max_age as a Go duration, which every release can read.
func checkMaxAge(s *protocol.WebhookSpec) error {
	age, err := input.Duration(s.MaxAge)
	if err != nil {
		return protocol.BadRequest.Errorf("max_age: %v", err)
	}
	if age <= 0 || age > maxMaxAge {
		return protocol.BadRequest.Errorf("max_age %q: must be above zero and at most %dd, such as 72h", shorten(s.MaxAge, 64), maxMaxAge/(24*time.Hour))
	}
	if _, err := time.ParseDuration(s.MaxAge); err != nil {
		s.MaxAge = age.String()
	}
	return nil
}

// checkTypes trims and validates new types. An older node would take a pattern literally and skip its events.
func checkTypes(s *protocol.WebhookSpec, stored []string, upgraded bool) error {
	s.Types = slices.Clone(s.Types)
	for i, term := range s.Types {
		if slices.Contains(stored, term) {
			continue
		}
		s.Types[i] = input.Trim(term)
		if err := protocol.CheckTypeTerm(s.Types[i]); err != nil {
			return err
		}
		if strings.Contains(term, "*") && !upgraded {
			return protocol.UpgradePending.Errorf("types: the pattern %q needs every node to be upgraded; list the types, or retry when the upgrade is complete", term)
		}
	}
	return nil
}

func (d *Dispatcher) checkURL(text, owner string) error {
	u, err := url.Parse(text)
	switch {
	case text == "":
		return protocol.BadRequest.Errorf("url: the endpoint is required, such as https://example.com/hook")
	case err != nil:
		return protocol.BadRequest.Errorf("url: %s; write it as https://example.com/hook", shorten(errors.Unwrap(err).Error(), 100))
	case u.Host == "" || u.Hostname() == "" || len(text) > maxURL:
		return protocol.BadRequest.Errorf("url: must be absolute and at most %d bytes long, such as https://example.com/hook", maxURL)
	case u.Scheme != "https" && !(u.Scheme == "http" && d.options.AllowHTTP):
		return protocol.BadRequest.Errorf("url: must begin with https:// (http is allowed by the node's --webhook-allow-http, for development)")
	case u.User != nil:
		return protocol.BadRequest.Errorf("url: must not contain a user name or password; set an Authorization header in headers")
	case u.Fragment != "":
		return protocol.BadRequest.Errorf("url: the fragment after # is never sent; remove it")
	case egress.PortOf(u) == 0:
		return protocol.BadRequest.Errorf("url: the port must be 1 to 65535")
	}
	if at, err := netip.ParseAddrPort(egress.HostPort(u)); err == nil {
		if err := d.guardOf(owner).Check(at); err != nil && owner != "" {
			return protocol.BadRequest.Errorf("url: %s", reasonBlocked)
		} else if err != nil {
			return protocol.BadRequest.Errorf("url: %v", err)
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
			return protocol.BadHeader.Errorf("headers: %s is set by the server or is a hop-by-hop header", shorten(name, 64))
		case !httpguts.ValidHeaderFieldName(name):
			return protocol.BadHeader.Errorf("headers: %q is not a valid header name", shorten(name, 64))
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
	case s.Ordering != orderingParallel && s.Ordering != orderingOrdered:
		return protocol.BadRequest.Errorf("ordering %q: must be parallel, or ordered (by topic)", shorten(s.Ordering, 64))
	case s.Concurrency < 1 || s.Concurrency > maxConcurrency:
		return protocol.BadRequest.Errorf("concurrency %d: must be 1 to %d", s.Concurrency, maxConcurrency)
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
