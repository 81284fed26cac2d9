package protocol

import (
	"cmp"
	"strconv"
)

// Policy says what is kept of the topics of a pattern. A limit that it omits comes from the next matching policy that
// sets it, if that is above the default.
type Policy struct {
	Pattern   string `json:"pattern,omitempty"`
	MaxAge    string `json:"max_age,omitempty"` // a Go duration
	MaxEvents uint64 `json:"max_events,omitempty"`
	MaxBytes  uint64 `json:"max_bytes,omitempty"`
	Presence  string `json:"presence,omitempty"` // off, on or log
	// WhenFull says what MaxEvents and MaxBytes do to events that a consumer or webhook has not finished. If it is "", a limit
	// below its default removes them, and any other keeps them.
	WhenFull string `json:"when_full,omitempty"`
}

// The values of [Policy.WhenFull].
const (
	WhenFullDrop   = "drop"   // the oldest events are removed
	WhenFullReject = "reject" // they are kept, and publishes get [BacklogFull]
)

// PolicyList is the answer to GET /v1/policies.
type PolicyList struct {
	Policies []Policy `json:"policies"`
}

// PolicyChange has the fields of a policy as a user writes them. An empty field is omitted. Each limit may also be
// "unlimited" or "default".
type PolicyChange struct {
	Pattern   string `json:"pattern,omitempty"`
	MaxAge    string `json:"max_age,omitempty"` // such as 72h or 30d
	MaxEvents string `json:"max_events,omitempty"`
	MaxBytes  string `json:"max_bytes,omitempty"` // such as 4096 or 10MB
	Presence  string `json:"presence,omitempty"`  // off, on or log
	WhenFull  string `json:"when_full,omitempty"` // drop, reject or default
}

// AsChange returns the change that creates this very policy for a pattern that has none.
func (p Policy) AsChange() PolicyChange {
	c := PolicyChange{Pattern: p.Pattern, MaxAge: p.MaxAge, Presence: p.Presence, WhenFull: cmp.Or(p.WhenFull, "default")}
	if p.MaxEvents > 0 {
		c.MaxEvents = strconv.FormatUint(p.MaxEvents, 10)
	}
	if p.MaxBytes > 0 {
		c.MaxBytes = strconv.FormatUint(p.MaxBytes, 10)
	}
	return c
}

// PolicyChanges is the body of POST /v1/policy-previews: requests to /v1/policies/{pattern} by their method, at most one
// per pattern.
type PolicyChanges struct {
	Put    []PolicyChange `json:"put,omitempty"`
	Patch  []PolicyChange `json:"patch,omitempty"`
	Delete []string       `json:"delete,omitempty"` // patterns
}

// PolicyPreview is the response to POST /v1/policy-previews: the stored events that the changes would delete.
type PolicyPreview struct {
	Events     uint64         `json:"events"`
	Topics     int            `json:"topics"`
	Unfinished uint64         `json:"unfinished,omitempty"`  // those of the events that a consumer or webhook has not finished
	Estimated  bool           `json:"estimated,omitempty"`   // a size limit applies, and only the average size of events is known
	FirstTopic string         `json:"first_topic,omitempty"` // by name
	From       []PolicyEvents `json:"from,omitempty"`        // the largest first, at most 100

	// These are set for a single change.
	InForce   *Policy          `json:"in_force,omitempty"`  // for the pattern afterwards, with inherited and default limits
	Overrides []PolicyOverride `json:"overrides,omitempty"` // the most specific first
}

// PolicyEvents counts the events that one policy keeps, and that a change would delete.
type PolicyEvents struct {
	Pattern string `json:"pattern,omitempty"` // "" stands for the defaults
	Events  uint64 `json:"events"`
	Topics  int    `json:"topics"`
}

// PolicyOverride is a policy that takes precedence on some topics of another pattern.
type PolicyOverride struct {
	Pattern string `json:"pattern"`
	Topics  string `json:"topics"` // the pattern of the topics in both; it equals Pattern if that policy is narrower
}
