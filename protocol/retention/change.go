package retention

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/input"
)

// A Change holds policy fields as a user wrote them. An empty field is left unchanged.
// Each limit may also be "unlimited" or "default".
type Change struct {
	MaxAge    string // such as 72h or 30d
	MaxEvents string
	MaxBytes  string // such as 4096 or 10MB
	Presence  string // off, on or log
	WhenFull  string // drop, reject or default
}

// Apply returns p with the change applied. A count of 0 and an age of "null" mean the
// default. Because they mean "no limit" in many other systems, they are rejected where they
// would lower a limit of inForce. Errors are *[protocol.Error] values.
func (c Change) Apply(p protocol.Policy, inForce Limits) (_ protocol.Policy, err error) {
	if c.MaxAge != "" {
		if p.MaxAge, err = parseAge(c.MaxAge, inForce.Age); err != nil {
			return p, err
		}
	}
	if c.MaxEvents != "" {
		if p.MaxEvents, err = parseCount(c.MaxEvents, input.Uint, DefaultEvents, inForce.Events); err != nil {
			return p, protocol.BadRequest.Errorf(`max_events: %v; use "unlimited" for no limit`, err)
		}
	}
	if c.MaxBytes != "" {
		if p.MaxBytes, err = parseCount(c.MaxBytes, input.Size, DefaultBytes, inForce.Bytes); err != nil {
			return p, protocol.BadRequest.Errorf(`max_bytes: %v; use "unlimited" for no limit`, err)
		}
	}
	switch whenFull := keyword(c.WhenFull); whenFull {
	case "":
	case protocol.WhenFullDrop, "default":
		p.WhenFull = "" // which older nodes can store
	case protocol.WhenFullReject:
		p.WhenFull = whenFull
	default:
		return p, protocol.BadRequest.Errorf("when_full %s: must be drop or reject", protocol.Quote(c.WhenFull))
	}
	switch presence := keyword(c.Presence); presence {
	case "", "off", "on", "log":
		p.Presence = cmp.Or(presence, p.Presence)
		return p, nil
	}
	return p, protocol.BadRequest.Errorf("presence %s: must be off, on or log", protocol.Quote(c.Presence))
}

func keyword(text string) string { return strings.ToLower(input.Trim(text)) }

// parseAge returns an age in the syntax of [time.ParseDuration], which is the stored form.
func parseAge(text string, inForce time.Duration) (string, error) {
	age, err := input.Duration(text)
	switch {
	case text == "null" && inForce > DefaultAge:
		return "", protocol.BadRequest.Errorf(`max_age: an empty value means the default of %s, which would lower the limit in force (%s) and delete events; use "unlimited" for no limit`, formatAge(DefaultAge), formatAge(inForce))
	case text == "null" || keyword(text) == "default":
		return "", nil
	case keyword(text) == "unlimited" || age >= UnlimitedAge:
		return formatAge(UnlimitedAge), nil
	case err != nil || age <= 0:
		return "", protocol.BadRequest.Errorf(`max_age %s: must be a duration above zero and at most 36500d, such as 24h or 30d, or "unlimited"`, protocol.Quote(text))
	}
	if _, err := time.ParseDuration(text); err == nil {
		return text, nil
	}
	return formatAge(age), nil
}

func parseCount(text string, parse func(string) (uint64, error), byDefault, inForce uint64) (uint64, error) {
	switch keyword(text) {
	case "default":
		return 0, nil
	case "unlimited":
		return UnlimitedCount, nil
	}
	n, err := parse(text)
	if err == nil && n == 0 && inForce > byDefault {
		err = fmt.Errorf("0 or an empty value means the default of %d, which would lower the limit in force (%d) and delete events", byDefault, inForce)
	}
	return n, err
}
