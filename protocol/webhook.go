package protocol

import "time"

// States of a [Webhook].
const (
	WebhookVerifying = "verifying" // the endpoint has not answered the handshake yet; events wait
	WebhookActive    = "active"
	WebhookPaused    = "paused"   // by an operator; events wait
	WebhookDisabled  = "disabled" // by the server, as the endpoint refused too much; events wait
)

// A WebhookSpec configures a webhook: the body of POST /v1/webhooks.
type WebhookSpec struct {
	URL         string            `json:"url"`
	Topics      []string          `json:"topics"`                 // topics and patterns
	Types       []string          `json:"types,omitempty"`        // event types and patterns, see [NewTypeFilter]; empty means all
	After       string            `json:"after,omitempty"`        // start position; "" means latest
	Secret      string            `json:"secret,omitempty"`       // "whsec_" and base64 of 24 to 64 bytes; "" lets the server choose
	Ordering    string            `json:"ordering,omitempty"`     // parallel (default), or ordered within each topic
	Format      string            `json:"format,omitempty"`       // standard (default), cloudevents or envelope
	Concurrency int               `json:"concurrency,omitempty"`  // requests at a time, 1 to 64; 0 means 8
	Rate        float64           `json:"rate,omitempty"`         // events per second; 0 means no limit
	Headers     map[string]string `json:"headers,omitempty"`      // sent with each request
	MaxAttempts int               `json:"max_attempts,omitempty"` // after which an event is given up; 0 means 24
	MaxAge      string            `json:"max_age,omitempty"`      // age at which an undelivered event is dead-lettered, such as 12h or 7d; "" means 72h
	Description string            `json:"description,omitempty"`
	Verify      *bool             `json:"verify,omitempty"` // false skips endpoint verification; nil means true
	Owner       string            `json:"owner,omitempty"`  // the sub that manages it with the own permission; only admins set it
}

// A WebhookPatch changes a webhook: the body of PATCH /v1/webhooks/{id}. Fields that
// are nil stay as they are.
type WebhookPatch struct {
	URL         *string            `json:"url,omitempty"`
	Topics      *[]string          `json:"topics,omitempty"`
	Types       *[]string          `json:"types,omitempty"`
	Ordering    *string            `json:"ordering,omitempty"`
	Format      *string            `json:"format,omitempty"`
	Concurrency *int               `json:"concurrency,omitempty"`
	Rate        *float64           `json:"rate,omitempty"`
	Headers     *map[string]string `json:"headers,omitempty"`
	MaxAttempts *int               `json:"max_attempts,omitempty"`
	MaxAge      *string            `json:"max_age,omitempty"`
	Description *string            `json:"description,omitempty"`
	Verify      *bool              `json:"verify,omitempty"`
	Owner       *string            `json:"owner,omitempty"` // "" removes the owner
}

// Apply changes a spec.
func (p *WebhookPatch) Apply(s *WebhookSpec) {
	set(&s.URL, p.URL)
	set(&s.Topics, p.Topics)
	set(&s.Types, p.Types)
	set(&s.Ordering, p.Ordering)
	set(&s.Format, p.Format)
	set(&s.Concurrency, p.Concurrency)
	set(&s.Rate, p.Rate)
	set(&s.Headers, p.Headers)
	set(&s.MaxAttempts, p.MaxAttempts)
	set(&s.MaxAge, p.MaxAge)
	set(&s.Description, p.Description)
	set(&s.Owner, p.Owner)
	if p.Verify != nil {
		s.Verify = new(*p.Verify)
	}
}

func set[T any](field, value *T) {
	if value != nil {
		*field = *value
	}
}

// A Webhook is a registered webhook with its state.
type Webhook struct {
	ID          string            `json:"id"`
	URL         string            `json:"url"`
	Topics      []string          `json:"topics"`
	Types       []string          `json:"types"`
	Ordering    string            `json:"ordering"`
	Format      string            `json:"format"`
	Concurrency int               `json:"concurrency"`
	Rate        float64           `json:"rate"` // 0: no limit
	Headers     map[string]string `json:"headers"`
	MaxAttempts int               `json:"max_attempts"`
	MaxAge      string            `json:"max_age"`
	Description string            `json:"description"`
	Verify      *bool             `json:"verify,omitempty"` // false: endpoint verification is skipped
	Owner       string            `json:"owner,omitempty"`
	State       string            `json:"state"`
	StateReason string            `json:"state_reason"`
	Created     time.Time         `json:"created"`
	Lag         WebhookLag        `json:"lag"`
	LastError   string            `json:"last_error"`
	Stats       WebhookStats      `json:"stats"`
	Incomplete  bool              `json:"incomplete,omitempty"` // a node did not respond, so Stats and LastError lack its part
	PublicKey   string            `json:"public_key,omitempty"` // verifies signatures, if the secret is an Ed25519 key
	Secret      string            `json:"secret,omitempty"`     // only when it was created or rotated
}

// WebhookLag says how much is waiting to be delivered.
type WebhookLag struct {
	Events   uint64 `json:"events"`    // of the topics, of all types; includes replays
	OldestMS int64  `json:"oldest_ms"` // age of the oldest one
}

// WebhookStats count a webhook's deliveries. They survive restarts, but lack the part of a node that is down or removed.
type WebhookStats struct {
	Attempts  uint64 `json:"attempts"`
	Delivered uint64 `json:"delivered"` // answered 2xx
	Failed    uint64 `json:"failed"`
	Dead      uint64 `json:"dead"` // events that were given up
}

// Add adds the counts of another node.
func (s *WebhookStats) Add(o WebhookStats) {
	s.Attempts += o.Attempts
	s.Delivered += o.Delivered
	s.Failed += o.Failed
	s.Dead += o.Dead
}

// WebhookList is the answer to GET /v1/webhooks.
type WebhookList struct {
	Webhooks []Webhook `json:"webhooks"`
	Next     string    `json:"next,omitempty"`
}

// A WebhookAttempt is one request to a webhook's endpoint.
type WebhookAttempt struct {
	EventID     string     `json:"event_id"`
	Topic       string     `json:"topic"`
	Offset      uint64     `json:"offset"`
	URL         string     `json:"url"`     // that was requested
	Attempt     int        `json:"attempt"` // from 1
	Time        time.Time  `json:"time"`
	Status      *int       `json:"status"` // nil: no answer
	Error       string     `json:"error"`
	Response    string     `json:"response,omitempty"` // the beginning of the answer, if it was a refusal
	DurationMS  int64      `json:"duration_ms"`
	NextAttempt *time.Time `json:"next_attempt"` // nil: there will be none
}

// WebhookAttemptQuery selects attempts. Zero fields select all.
type WebhookAttemptQuery struct {
	Limit   int    `json:"limit"`
	Topic   string `json:"topic,omitempty"` // a topic or a pattern
	EventID string `json:"event_id,omitempty"`
	Failed  bool   `json:"failed,omitempty"` // only those without a 2xx answer
}

// WebhookAttempts is the answer to GET /v1/webhooks/{id}/attempts, newest first.
type WebhookAttempts struct {
	Attempts   []WebhookAttempt `json:"attempts"`
	Incomplete bool             `json:"incomplete,omitempty"` // a node did not respond, or this page covers time before CompleteSince
	// CompleteSince is the time before which some of the webhook's attempts may have been dropped or lost. Zero: none were.
	CompleteSince time.Time `json:"complete_since,omitzero"`
}

// Warning says which attempts an incomplete page may lack. It returns "" for a complete page.
func (a WebhookAttempts) Warning() string {
	switch {
	case !a.Incomplete:
		return ""
	case a.CompleteSince.IsZero():
		return "attempts may be missing: a node did not respond"
	}
	roundedUp := a.CompleteSince.Add(time.Second - 1).Truncate(time.Second)
	return "attempts before " + roundedUp.UTC().Format(time.RFC3339) + " may be missing"
}

// WebhookTest is the answer to POST /v1/webhooks/{id}/test and …/resend.
type WebhookTest struct {
	Delivered  bool   `json:"delivered"` // the endpoint answered 2xx
	Status     *int   `json:"status"`    // nil: no answer
	Error      string `json:"error"`
	DurationMS int64  `json:"duration_ms"`
	Body       string `json:"body"` // the beginning of the endpoint's answer

	Warning string `json:"warning,omitempty"` // after a success: why the webhook's events still wait
}

// WebhookSecret is the body of POST /v1/webhooks/{id}/rotate-secret.
type WebhookSecret struct {
	Secret string `json:"secret,omitempty"` // "" lets the server choose
}

// WebhookResend names an event to send again at once: the body of POST
// /v1/webhooks/{id}/resend.
type WebhookResend struct {
	Topic  string `json:"topic"`
	Offset uint64 `json:"offset"`
}

// WebhookReplay is the body of POST /v1/webhooks/{id}/replay.
type WebhookReplay struct {
	After string `json:"after"` // a start position
}
