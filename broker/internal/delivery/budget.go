package delivery

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/pushd/pushd/broker/consumer"
	"github.com/pushd/pushd/broker/internal/registration"
)

// openEventsWithin returns how many events all readers may keep open under Go's memory limit, 0 if there is none.
func openEventsWithin(memoryLimit int64) int {
	if memoryLimit == math.MaxInt64 {
		return 0
	}
	return int(max(1, min(memoryLimit/openEventsPart/openEventBytes, math.MaxInt32/2)))
}

// works reports whether a webhook has delivered events and has not been failing for long, or a consumer's workers have asked
// for some lately.
func (e *endpoint) works(now time.Time) bool {
	if e.pull != nil {
		return e.pull.inDemand() || time.Since(e.pull.lastTake) < workingFor
	}
	return (e.hadSuccess || !e.LastGood.IsZero()) && (e.Failing == 0 || now.Sub(time.UnixMilli(e.Failing)) < workingFor)
}

// showsSuccess reports whether a webhook's request has succeeded since one of a state's events first failed: only that ends
// a time of failure, apart from a resume or a long pause.
func showsSuccess(s *consumer.State) bool {
	return slices.ContainsFunc(s.Open, func(o consumer.OpenEvent) bool { return o.First != 0 && (s.Failing == 0 || o.First < s.Failing) })
}

// useRoom lets a reader continue if others have left it room in the budget. d.mu is held.
func (d *Dispatcher) useRoom(n *reader) {
	open := len(n.Open)
	n.ResumeTopics()
	if len(n.Open) > open {
		n.saveSoon()
		d.enqueue(n.endpoint)
	}
	d.readOn(n)
	if n.HeldBack() && d.heldBack.allow() {
		d.log.Warn("webhooks or consumers fall behind, because unfinished events fill their part of the memory; repair or delete the failing ones, or add memory to the smallest storage node",
			"limit", d.budget.Limit)
	}
}

// budgetWarning describes the webhooks and consumers that the budget holds back, "" if there are none. d.mu is held.
func (d *Dispatcher) budgetWarning() string {
	if !d.budget.Scarce() {
		return ""
	}
	held, first := map[*endpoint]bool{}, ""
	for _, l := range d.led {
		for n := range l.active {
			if !n.HeldBack() {
				continue
			}
			held[n.endpoint] = true
			if title := registration.Title(n.endpoint.hook); first == "" || title < first {
				first = title
			}
		}
	}
	if len(held) == 0 {
		return ""
	}
	return fmt.Sprintf("unfinished events fill their part of the memory, so webhooks or consumers fall behind (%d, such as %s); repair or delete the failing ones, or add memory to the smallest storage node", len(held), first)
}
