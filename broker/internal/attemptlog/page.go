package attemptlog

import (
	"slices"
	"time"

	"github.com/pushd/pushd/protocol"
)

// Page is one node's result for a query.
type Page struct {
	Attempts      []protocol.WebhookAttempt // the latest first
	EndsWithFirst bool                      // the last of them is known to be the first attempt of its event
	Lost          int64                     // attempts up to this time, in Unix nanoseconds, may be dropped or lost; 0: none is
	Silent        bool                      // the node did not respond, and the other fields are zero
}

// Merge joins the pages of all nodes, and says what the result may lack. A loss without a date extends to now.
func Merge(pages []Page, q *protocol.WebhookAttemptQuery, now time.Time) protocol.WebhookAttempts {
	all, lost, silent := []protocol.WebhookAttempt{}, int64(0), false
	for _, p := range pages {
		all, lost, silent = append(all, p.Attempts...), max(lost, p.Lost), silent || p.Silent
	}
	slices.SortStableFunc(all, func(a, b protocol.WebhookAttempt) int { return b.Time.Compare(a.Time) })
	list := protocol.WebhookAttempts{Attempts: all[:min(q.Limit, len(all))], Incomplete: silent}
	switch {
	case lost == 0:
	case lost == Undated || silent: // a silent node's time may be the latest
		list.CompleteSince, list.Incomplete = now.UTC(), true
	default:
		list.CompleteSince = time.Unix(0, lost+1).UTC()
		list.Incomplete = coveredSince(list.Attempts, pages, q).Before(list.CompleteSince)
	}
	return list
}

// coveredSince returns the start of the period that a merged list describes. The zero time stands for the beginning.
func coveredSince(list []protocol.WebhookAttempt, pages []Page, q *protocol.WebhookAttemptQuery) time.Time {
	if len(list) == 0 {
		return time.Time{}
	}
	oldest := list[len(list)-1].Time
	foundFirst := func(p Page) bool {
		return p.EndsWithFirst && len(p.Attempts) > 0 && p.Attempts[len(p.Attempts)-1].Time.Equal(oldest)
	}
	if len(list) == q.Limit || q.EventID != "" && slices.ContainsFunc(pages, foundFirst) {
		return oldest
	}
	return time.Time{}
}
