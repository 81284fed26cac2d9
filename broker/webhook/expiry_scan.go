package webhook

import (
	"slices"
	"strings"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
)

// ageScan records how far a reader's backlog has been dead-lettered. Time never decreases within a partition, so one
// position per max_age is enough. A scan is valid for one list of policies and one registration.
type ageScan struct {
	policies *catalog.Catalog
	to       *target
	reached  map[time.Duration]uint64 // by max_age; guarded by the dispatcher's mutex
}

func newAgeScan(c *catalog.Catalog, to *target) *ageScan {
	s := &ageScan{policies: c, to: to, reached: map[time.Duration]uint64{new(catalog.Catalog).LimitsOf("").Age: 0}}
	for _, p := range c.Policies {
		if !slices.ContainsFunc(to.selectors, func(sel protocol.Selector) bool { return mayOverlap(sel.String(), p.Pattern) }) {
			continue
		}
		if age, err := time.ParseDuration(p.MaxAge); err == nil && age > 0 {
			s.reached[age] = 0
		}
	}
	return s
}

// mayOverlap returns false only if no topic matches both patterns.
func mayOverlap(a, b string) bool {
	a, _, _ = strings.Cut(a, "*")
	b, _, _ = strings.Cut(b, "*")
	return strings.HasPrefix(a, b) || strings.HasPrefix(b, a)
}

// isFor reports whether the scan, which may be nil, is valid.
func (s *ageScan) isFor(c *catalog.Catalog, to *target) bool {
	return s != nil && s.to == to && s.policies.PoliciesID() == c.PoliciesID()
}

// ageOf returns a topic's max_age. It returns 0 for dead-letter topics, whose events would otherwise circulate between
// failing webhooks and never expire.
func (s *ageScan) ageOf(topic string) time.Duration {
	if isDeadTopic(topic) {
		return 0
	}
	return s.policies.LimitsOf(topic).Age
}

// covers reports whether the scan, which may be nil, has passed an event.
func (s *ageScan) covers(at broker.Place) bool {
	if s == nil {
		return false
	}
	for age, reached := range s.reached {
		if at.Position <= reached && s.ageOf(at.Topic) == age {
			return true
		}
	}
	return false
}

// expiryMargin returns how long before its expiry an undelivered event is dead-lettered. A working endpoint gets more
// time, so that a replay or a resumed webhook can still deliver the oldest events.
func (e *endpoint) expiryMargin(age time.Duration) time.Duration {
	if e.active() && e.failing == 0 || e.pull != nil && time.Since(e.pull.lastTake) < workingMargin {
		return min(age/marginShare, workingMargin)
	}
	return min(age/marginShare, maxMargin)
}

// dueRanges lists the parts of the backlog that are within the expiry margin and have not been scanned.
func (n *reader) dueRanges(olderThan func(time.Duration) uint64) (list []ageRange) {
	for age, reached := range n.scan.reached {
		upTo := olderThan(age - n.endpoint.expiryMargin(age))
		if n.until != 0 {
			upTo = min(upTo, n.until)
		}
		if upTo <= reached {
			continue
		}
		if after := max(reached, n.FinishedUpTo()); after < upTo {
			list = append(list, ageRange{age, after, upTo})
		}
	}
	return list
}
