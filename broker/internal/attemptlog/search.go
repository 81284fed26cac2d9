package attemptlog

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/pushd/pushd/protocol"
)

// search collects the attempts that match a query and began last.
type search struct {
	query   *protocol.WebhookAttemptQuery
	pattern protocol.Selector // of query.Topic; zero if that is not valid
	eventID []byte
	found   []match // the latest first, at most query.Limit
}

type match struct {
	at      int64
	url     string
	attempt []byte // begins with its encoding
}

// newest lists the attempts that match a query. Runs are ordered by when attempts ended, and pages by when they began,
// so a full page does not end the search.
func newest(runs []run, q *protocol.WebhookAttemptQuery) (page Page) {
	s := search{query: q, eventID: []byte(q.EventID)}
	s.pattern, _ = protocol.ParseSelector(q.Topic) // any other text is compared as it is
	for _, r := range slices.Backward(runs) {
		if s.hasRoomFor(r.latest) && bytes.Contains(r.attempts, s.eventID) {
			s.scan(r)
		}
	}
	for _, m := range s.found {
		e, _, _ := cutEntry(m.attempt)
		page.Attempts = append(page.Attempts, e.describe(m.url))
		page.EndsWithFirst = e.number == 1 && !e.repeat
	}
	return page
}

// hasRoomFor reports whether a further match with a time would be listed.
func (s *search) hasRoomFor(at int64) bool {
	n := len(s.found)
	return n < s.query.Limit || n > 0 && at > s.found[n-1].at
}

func (s *search) scan(r run) {
	var matches []match
	for rest := r.attempts; len(rest) > 0; {
		e, next, _ := cutEntry(rest)
		if s.hasRoomFor(e.at) && s.matches(&e) {
			matches = append(matches, match{at: e.at, url: r.url, attempt: rest})
		}
		rest = next
	}
	slices.Reverse(matches) // of equal times, the one that was added last comes first
	s.found = append(s.found, matches...)
	slices.SortStableFunc(s.found, func(a, b match) int { return cmp.Compare(b.at, a.at) })
	s.found = s.found[:min(len(s.found), s.query.Limit)]
}

func (s *search) matches(e *entry) bool {
	q := s.query
	if q.Failed && e.status/100 == 2 || q.EventID != "" && q.EventID != string(e.eventID) {
		return false
	}
	return q.Topic == "" || q.Topic == string(e.topic) || s.pattern.Pattern() && s.pattern.Match(string(e.topic))
}
