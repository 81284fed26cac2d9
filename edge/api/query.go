package api

import (
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/input"
)

// ParseQuery parses the query string.
func ParseQuery(r *http.Request) (url.Values, error) {
	q, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, protocol.BadRequest.Errorf("the query string is malformed: %v", err)
	}
	return q, nil
}

// ParsePage parses the query string of a list, and its limit.
func ParsePage(r *http.Request) (q url.Values, limit int, err error) {
	if q, err = ParseQuery(r); err != nil {
		return nil, 0, err
	}
	limit, err = ParseLimit(q.Get("limit"), protocol.MaxPageEvents)
	return q, limit, err
}

// ParseLimit parses the number of items in a page, which is at most most.
func ParseLimit(text string, most int) (int, error) {
	if text == "" {
		return protocol.DefaultPageEvents, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > most {
		return 0, protocol.BadRequest.Errorf("limit=%s: must be a number from 1 to %d", protocol.Quote(text), most)
	}
	return n, nil
}

// CommandLimit is [ParseLimit] for WebSocket commands, where 0 means the default.
func CommandLimit(n, most int) (int, error) {
	if n == 0 {
		return protocol.DefaultPageEvents, nil
	}
	return ParseLimit(strconv.Itoa(n), most)
}

// ParseWait parses how long a poll or pull may wait: a duration, limited to MaxWait.
func ParseWait(s string) (time.Duration, error) {
	if s == "" {
		return 0, nil
	}
	d, err := time.ParseDuration(s) // the common forms, without allocating
	if err != nil {
		d, err = input.Duration(s)
	}
	if err != nil || d < 0 {
		return 0, protocol.BadRequest.Errorf("wait=%s: must be a duration such as 25s, at most %v", protocol.Quote(s), MaxWait)
	}
	return min(d, MaxWait), nil
}

// ParseBool parses a boolean parameter. If it is missing, the result is false.
func ParseBool(v url.Values, name string) (bool, error) {
	switch s := v.Get(name); s {
	case "1", "true":
		return true, nil
	case "", "0", "false":
		return false, nil
	default:
		return false, protocol.BadRequest.Errorf("%s=%s: must be 1 or 0", name, protocol.Quote(s))
	}
}
