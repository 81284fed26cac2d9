package cli

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/internode"
	"github.com/pushd/pushd/protocol/retention"
	"github.com/pushd/pushd/protocol/wire"
)

// A restoreSurvey reads a snapshot to predict what restoring it does to a cluster.
type restoreSurvey struct {
	only          []protocol.Selector // empty: the whole snapshot
	scheduledOnly bool
	client        *client.Client
	added         []protocol.PolicyChange // the snapshot's policies that the cluster lacks
	policies      *catalog.Catalog        // those after the restore; nil if the cluster's are unknown

	holders  holders // the cluster's
	unlisted error   // why there may be more

	ages    map[string]time.Duration // max_age, for each topic that is restored
	expired uint64                   // events beyond it

	schedule  wire.SnapshotSchedule
	scheduled uint64 // pending events that are restored
	overdue   uint64 // those that are due already
}

func newRestoreSurvey(c *cli.Context, cl *client.Client, only []protocol.Selector) *restoreSurvey {
	s := &restoreSurvey{client: cl, only: only, scheduledOnly: c.Bool("scheduled-only"), ages: map[string]time.Duration{}}
	all, err := cl.Admin().Policies(c.Context)
	if err == nil { // a restore of some topics does not need that permission
		s.policies = &catalog.Catalog{Policies: all.Policies, Protocol: internode.Protocol}
	}
	s.holders, s.unlisted = findHolders(c.Context, cl, "")
	return s
}

func (s *restoreSurvey) add(part wire.SnapshotPart) error {
	s.schedule.Add(part)
	if part.End != nil {
		s.countPending()
	}
	if s.scheduledOnly {
		return nil
	}
	if part.Head != nil && s.policies != nil {
		s.addPolicies(part.Head.Policies)
	}
	e := part.Event
	if e == nil || !s.selects(e.Topic) {
		return nil
	}
	if _, known := s.ages[e.Topic]; !known {
		s.ages[e.Topic] = s.maxAge(e.Topic)
	}
	if time.Since(time.Unix(0, e.Time)) > s.ages[e.Topic] {
		s.expired++
	}
	return nil
}

func (s *restoreSurvey) countPending() {
	for _, pending := range s.schedule.Pending() {
		if !s.selects(pending.Event.Topic) {
			continue
		}
		s.scheduled++
		if pending.Due.Before(time.Now()) {
			s.overdue++
		}
	}
}

func (s *restoreSurvey) selects(topic string) bool {
	return len(s.only) == 0 || matchesAny(s.only, topic)
}

func (s *restoreSurvey) addPolicies(saved []protocol.Policy) {
	var edits []catalog.PolicyEdit
	for _, p := range saved {
		if len(s.only) == 0 && retention.Find(s.policies.Policies, p.Pattern).Pattern == "" {
			edits, s.added = append(edits, catalog.PolicyEdit{Policy: p}), append(s.added, p.AsChange())
		}
	}
	s.policies = s.policies.WithPolicyEdits(edits)
}

func (s *restoreSurvey) maxAge(topic string) time.Duration {
	if s.policies == nil {
		return retention.UnlimitedAge
	}
	return s.policies.Rule(topic).Limits.Age
}

// announce says what the restore repeats, deletes or cannot keep.
func (s *restoreSurvey) announce(c *cli.Context) error {
	if s.expired > 0 {
		warnf(c, "the snapshot has %s older than max_age; they expire within an hour, or at their topic's next publish; those that a consumer or webhook has yet to finish stay, but become dead letters at once if they are older than a policy's max_age, or else 14 days; to keep them, raise max_age before the restore with 'pushctl policies set PATTERN --max-age TIME'", counted(s.expired, "event"))
	}
	var risks []string
	if s.overdue > 0 {
		risks = append(risks, fmt.Sprintf("this publishes %s at once, including any that were published or canceled since the snapshot was taken", counted(s.overdue, "overdue pending event")))
	}
	if receivers := s.receivers(); len(receivers) > 0 {
		risks = append(risks, fmt.Sprintf("the restored events are delivered as new ones, even if they were finished before, to %s; to avoid that, restore before you add consumers and webhooks", receivers))
	}
	if err := s.unlisted; err != nil && !s.scheduledOnly {
		risks = append(risks, fmt.Sprintf("any existing consumer or webhook gets the restored events of its topics as new ones; %v", err))
	}
	if len(s.added) > 0 {
		_, lost := previewPolicies(c.Context, s.client, protocol.PolicyChanges{Put: s.added})
		if lost.Unfinished > 0 {
			lost.behind = s.holders.behind("")
		}
		if lost.err != nil {
			risks = append(risks, fmt.Sprintf("the snapshot's policies may delete events from the cluster: %v", lost.err))
		} else if lost.Events > 0 {
			risks = append(risks, "the snapshot's policies delete "+lost.inDetail())
		}
	}
	return announce(c, "Restore the snapshot?", risks...)
}

// receivers returns the cluster's consumers and webhooks that cover a restored topic.
func (s *restoreSurvey) receivers() holders {
	topics := slices.Sorted(maps.Keys(s.ages))
	isRestored := func(pattern string) bool {
		selector, _ := protocol.ParseSelector(pattern) // the server has validated it
		prefix, _, _ := strings.Cut(pattern, "*")
		for i, _ := slices.BinarySearch(topics, prefix); i < len(topics) && strings.HasPrefix(topics[i], prefix); i++ {
			if selector.Match(topics[i]) {
				return true
			}
		}
		return false
	}
	return slices.DeleteFunc(slices.Clone(s.holders), func(h holder) bool { return !slices.ContainsFunc(h.topics, isRestored) })
}
