package api

import (
	"bytes"
	"cmp"
	"encoding/json"
	"time"
	"unicode/utf8"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/input"
)

const (
	maxRevocationBody = 2 << 20
	maxRevocationItem = 32 << 10
	maxRevocationID   = 1024            // bytes of a sub or jti
	maxCutOffAhead    = 6 * time.Second // the clock skew that tokens may have, rounded up
	revocationExample = `{"sub":"ann"} or {"jti":"8f3a","until":"2030-01-02T15:04:05Z"}`
)

// earliestRevocation is September 2001 in Unix seconds. An earlier time in a request is a lifetime.
const earliestRevocation = 1e9

// parseRevocations parses one revocation, or a batch of them in an array.
func parseRevocations(body []byte, now time.Time) (list []protocol.Revocation, batch bool, err error) {
	if text, _ := input.Decode(body); !bytes.HasPrefix(bytes.TrimSpace(text), []byte("[")) {
		r, err := parseRevocation(body, now, false)
		return []protocol.Revocation{r}, false, err
	}
	var items [protocol.MaxRevocationBatch + 1]json.RawMessage // json ignores further ones
	if err := decodeStrict(body, &items, "a batch", `[{"sub":"ann"},{"sub":"bob"}]`); err != nil {
		return nil, true, err
	}
	if items[protocol.MaxRevocationBatch] != nil {
		return nil, true, protocol.PayloadTooLarge.Errorf("the batch has more than %d revocations; nothing was revoked", protocol.MaxRevocationBatch)
	}
	for i := 0; items[i] != nil; i++ {
		r, err := parseRevocation(items[i], now, true)
		if err != nil {
			return nil, true, protocol.CodeOf(err).Errorf("revocation %d: %s; nothing was revoked", i+1, ErrorOf(err).Detail)
		}
		list = append(list, r)
	}
	return list, true, nil
}

// parseRevocation refuses a revocation that would not revoke what its author meant. A batch may
// contain expired ones. An item of a batch whose cut-off is a date may come from a backup, which
// must restore whatever an earlier release has stored.
func parseRevocation(text []byte, now time.Time, batch bool) (r protocol.Revocation, err error) {
	var v struct {
		Sub    idText          `json:"sub"`
		JTI    idText          `json:"jti"`
		Before json.RawMessage `json:"before"`
		Until  json.RawMessage `json:"until"`
	}
	if len(text) > maxRevocationItem {
		return r, protocol.BadRequest.Errorf("a revocation has %d bytes; the limit is %d, and %d for its sub or jti", len(text), maxRevocationItem, maxRevocationID)
	}
	if err := decodeStrict(text, &v, "a revocation", revocationExample); err != nil {
		return r, err
	}
	r.Subject, r.TokenID = string(v.Sub), string(v.JTI)
	if r.Until, err = revocationTime("until", v.Until, now); err != nil {
		return r, err
	}
	if r.Before, err = revocationTime("before", v.Before, now); err != nil {
		return r, err
	}
	if r.Before.IsZero() {
		r.Before = time.Unix(now.Unix()+1, 0).UTC()
	}
	restored, expired := batch && isDate(v.Before), !r.Until.IsZero() && !r.Until.After(now)
	lifetime := r.Until.Unix() < earliestRevocation || !isDate(v.Until) && r.Until.Before(now.AddDate(-1, 0, 0)) // perhaps in milliseconds
	switch {
	case expired && (!batch || lifetime):
		return r, protocol.BadRequest.Errorf(`until: %s is in the past; set it to the expiry of the last affected token or to a duration such as "1h", or omit it`, r.Until.Format(time.RFC3339))
	case r.Before.Sub(now) > maxCutOffAhead:
		return r, protocol.BadRequest.Errorf("before: %s is in the future; omit it to revoke all tokens issued so far", r.Before.Format(time.RFC3339))
	case restored:
		return r, checkRevocationKey(r)
	case r.Before.Unix() < earliestRevocation:
		return r, protocol.BadRequest.Errorf("before: %s precedes every token; it is a time, not a duration; omit it to revoke all tokens issued so far", r.Before.Format(time.RFC3339))
	}
	return r, cmp.Or(checkRevocationKey(r), r.CheckID())
}

// isDate reports whether a valid time is written as a date and not as a number.
func isDate(raw json.RawMessage) bool { return bytes.ContainsAny(raw, "-:") }

// revocationTime parses a time and rounds it up to a second. until may be a duration from now.
// It returns zero if the field is absent.
func revocationTime(field string, raw json.RawMessage, now time.Time) (time.Time, error) {
	text := string(raw)
	if text == "" || text == "null" {
		return time.Time{}, nil
	}
	_ = json.Unmarshal(raw, &text) // a number stays as it is
	t, err := input.Time(text)
	if d, invalid := input.Duration(text); field == "until" && invalid == nil && d > 0 {
		t, err = now.Add(d), nil
	}
	switch {
	case err != nil:
		return t, protocol.BadRequest.Errorf("%s: %v", field, err)
	case t.Unix() <= 0:
		return t, protocol.BadRequest.Errorf("%s: must be after 1970-01-01; omit it for the default", field)
	}
	return time.Unix(min(t.Add(time.Second-1).Unix(), input.MaxUnixSeconds), 0).UTC(), nil
}

func checkRevocationKey(r protocol.Revocation) error {
	switch id := r.Subject + r.TokenID; {
	case (r.Subject == "") == (r.TokenID == ""):
		return protocol.BadRequest.Errorf("specify exactly one of sub (all tokens of a user) and jti (one token); it must not be empty")
	case len(id) > maxRevocationID:
		return protocol.BadRequest.Errorf("the sub or jti has %d bytes; the limit is %d", len(id), maxRevocationID)
	case !utf8.ValidString(id):
		return protocol.BadRequest.Errorf("the sub or jti is not UTF-8")
	}
	return nil
}
