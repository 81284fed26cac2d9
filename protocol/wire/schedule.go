package wire

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/input"
)

// scheduleOptions are the options of a publish that defer it, as the client wrote them.
type scheduleOptions struct {
	delay, at, key string
	emptyKey       bool // schedule_key is present, without a value
	oddKey         bool // it is neither a string nor a number
}

func scheduleOptionsOf(options url.Values) scheduleOptions {
	key := options.Get("schedule_key")
	return scheduleOptions{delay: options.Get("delay"), at: options.Get("publish_at"), key: key, emptyKey: key == "" && options.Has("schedule_key")}
}

// ParseSchedule reads delay, publish_at and schedule_key from a result of [PublishOptions]. It returns nil for an
// immediate publish.
//
// Database rows and structs have these fields even if they are unset. Therefore an empty or false time is absent, and a
// 0 without a unit schedules the event only if it has a key.
func ParseSchedule(options url.Values) (*protocol.Schedule, error) {
	return scheduleOptionsOf(options).parse(nil)
}

// CheckScheduleKey returns an *[protocol.Error] unless key has the syntax of an event's id.
func CheckScheduleKey(key string) error {
	if err := checkLabel(key); err != nil {
		return protocol.BadRequest.Errorf("schedule_key %s: %v", protocol.Quote(key), err)
	}
	return nil
}

// parse returns the schedule. batch has the time of an event without its own, and may be nil.
func (o scheduleOptions) parse(batch *protocol.Schedule) (*protocol.Schedule, error) {
	s, err := o.parseTime(batch)
	switch {
	case err != nil:
		return nil, err
	case s == nil:
		return nil, nil // a key alone may be the application's own field
	case o.oddKey:
		return nil, protocol.BadRequest.Errorf("schedule_key must be a string or a number")
	case o.key != "" || o.emptyKey:
		if err := CheckScheduleKey(o.key); err != nil {
			return nil, err
		}
		s.Key = o.key
	}
	return s, nil
}

// parseTime returns a new schedule without a key, or nil.
func (o scheduleOptions) parseTime(batch *protocol.Schedule) (*protocol.Schedule, error) {
	zeroDelay, zeroAt := isZero(o.delay), isZero(o.at)
	hasDelay, hasAt := !zeroDelay && !isUnset(o.delay), !zeroAt && !isUnset(o.at)
	switch {
	case hasDelay && hasAt:
		return nil, protocol.BadRequest.Errorf("delay and publish_at are both given; send only one of them")
	case hasDelay:
		return parseDelay(o.delay)
	case hasAt:
		at, err := ParsePublishAt(o.at)
		if err != nil {
			return nil, protocol.BadRequest.Errorf("publish_at: %v", err)
		}
		return &protocol.Schedule{At: &at}, nil
	case zeroDelay || zeroAt:
		if o.key != "" {
			return &protocol.Schedule{Delay: new(time.Duration)}, nil
		}
	case batch != nil:
		return &protocol.Schedule{Delay: batch.Delay, At: batch.At}, nil
	}
	return nil, nil
}

// minUnixDue is in 1973. An earlier time was meant as a delay, or has the wrong unit.
const minUnixDue = 1e8

// ParsePublishAt is [input.Time] for a due time. It refuses a time shortly after the Unix epoch, which would publish at once.
// The epoch itself is an unset value, in any time zone.
func ParsePublishAt(text string) (time.Time, error) {
	at, err := input.Time(text)
	if err != nil {
		return time.Time{}, err
	}
	if number, err := strconv.ParseFloat(input.Trim(text), 64); err == nil && number != 0 && number < minUnixDue {
		return time.Time{}, fmt.Errorf("%s is a Unix time in %d; for a time from now, use delay with a unit, such as 10m", protocol.Quote(text), at.UTC().Year())
	}
	if at.After(time.Unix(0, 0).Add(24*time.Hour)) && at.Unix() < minUnixDue {
		return time.Time{}, fmt.Errorf("%s is in %d; check whether Unix seconds were used as milliseconds", protocol.Quote(text), at.UTC().Year())
	}
	return at, nil
}

func parseDelay(text string) (*protocol.Schedule, error) {
	delay, err := input.Duration(text)
	switch {
	case err != nil:
		return nil, protocol.BadRequest.Errorf("delay: %v", err)
	case delay < 0:
		return nil, protocol.BadRequest.Errorf("delay %s is negative; use 0s for an event that is due at once", protocol.Quote(text))
	case delay > protocol.MaxScheduleAhead:
		return nil, protocol.BadRequest.Errorf("delay %s is too long; an event can be scheduled at most %d days ahead", protocol.Quote(text), protocol.MaxScheduleAhead/(24*time.Hour))
	}
	return &protocol.Schedule{Delay: &delay}, nil
}

func isUnset(value string) bool { return value == "" || strings.EqualFold(value, "false") }

// isZero reports whether a value is the number 0, without a unit.
func isZero(value string) bool { return value == "0" || value == "0.0" }

// appendSchedule appends the key and due time of a pending event as further fields of an object.
func appendSchedule(dst []byte, key string, due time.Time) []byte {
	dst = AppendString(append(dst, `,"schedule_key":`...), key)
	dst = due.UTC().AppendFormat(append(dst, `,"due":"`...), time.RFC3339Nano)
	return append(dst, '"')
}

// appendScheduledResult is [AppendPublishedObject] for a scheduled event.
func appendScheduledResult(dst []byte, p *protocol.Published) []byte {
	dst = AppendString(append(dst, `{"topic":`...), p.Topic)
	dst = AppendString(append(dst, `,"id":`...), p.ID)
	dst = appendSchedule(dst, p.ScheduleKey, p.Due)
	dst = strconv.AppendBool(append(dst, `,"replaced":`...), p.Replaced)
	dst = strconv.AppendBool(append(dst, `,"duplicate":`...), p.Duplicate)
	return append(dst, '}')
}
