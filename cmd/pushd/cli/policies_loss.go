package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/retention"
)

// A policyChange predicts the effect of setting or removing policies.
type policyChange struct {
	client        *client.Client
	pattern       string            // covers the affected topics; "" stands for all
	before, after []protocol.Policy // ordered by [retention.Compare]

	holders  holders // of the pattern's topics
	unlisted error   // why there may be more
}

func newPolicyChange(ctx context.Context, cl *client.Client, pattern string, before []protocol.Policy) policyChange {
	r := policyChange{client: cl, pattern: pattern, before: before, after: withoutPolicy(before, pattern)}
	r.holders, r.unlisted = findHolders(ctx, cl, pattern)
	return r
}

// adding returns the change with further policies, whose patterns have none after it so far.
func (r policyChange) adding(policies ...protocol.Policy) policyChange {
	r.after = slices.Concat(r.after, policies)
	slices.SortFunc(r.after, func(a, b protocol.Policy) int { return retention.Compare(a.Pattern, b.Pattern) })
	return r
}

func (r policyChange) loss(ctx context.Context) (l loss) {
	if r.holders = r.holders.behind(r.pattern); r.pattern != "" && !r.lowersLimit() {
		return l
	}
	ctx, cancel := context.WithTimeout(ctx, maxCountTime)
	defer cancel()
	checked := 0
	err := eachTopic(ctx, r.client, r.pattern, func(topic protocol.TopicInfo) error {
		checked++
		return r.count(ctx, topic, &l)
	})
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = fmt.Errorf("timed out after checking %d topics; 'pushctl usage' has the totals of a prefix", checked)
	}
	if l.err = err; err != nil && len(r.holders) > 0 {
		l.unfinished, l.behind = true, r.holders
	}
	l.AtMost = l.AtMost && !l.unfinished
	return l
}

// lowersLimit reports whether any topic of the pattern may get a lower limit.
func (r policyChange) lowersLimit() bool {
	highest, before := retention.LimitsFor(r.pattern, retention.Inherit(r.before, r.pattern)), retention.Governing(r.before, r.pattern)
	held := len(r.holders) > 0 || r.unlisted != nil
	for _, p := range retention.Governing(r.after, r.pattern) {
		holdsMore := func(b protocol.Policy) bool {
			return dropsSooner(r.pattern, p, b) || held && backlogLimits(r.pattern, p, false).Below(backlogLimits(r.pattern, b, false))
		}
		if retention.LimitsFor(r.pattern, p).Below(highest) || slices.ContainsFunc(before, holdsMore) {
			return true
		}
	}
	return false
}

// dropsSooner reports whether policy p drops a consumer's unfinished events at a lower count or size than another.
func dropsSooner(topic string, p, other protocol.Policy) bool {
	return isSmaller(backlogLimits(topic, p, true), backlogLimits(topic, other, true))
}

func isSmaller(a, b retention.Limits) bool { return a.Events < b.Events || a.Bytes < b.Bytes }

// backlogLimits returns the limits beyond which a policy takes unfinished events from a topic. refusing says that the
// topic, when it is full, refuses publishes for their holders.
func backlogLimits(topic string, p protocol.Policy, refusing bool) retention.Limits {
	limits := retention.LimitsOf(p)
	rejects := p.WhenFull == protocol.WhenFullReject && !protocol.IsSystemTopic(topic)
	if p.MaxAge == "" {
		limits.Age = retention.DefaultBacklogAge
	}
	if rejects || p.MaxEvents == 0 {
		limits.Events = retention.UnlimitedCount
	}
	if refusing && (rejects || p.MaxBytes == 0) {
		limits.Bytes = retention.UnlimitedCount
	} else if p.MaxBytes == 0 {
		limits.Bytes = retention.DefaultBacklogBytes
	}
	return limits
}

// count adds what one topic loses to l.
func (r policyChange) count(ctx context.Context, topic protocol.TopicInfo, l *loss) (err error) {
	name := topic.Topic
	before, after := retention.Governing(r.before, name)[0], retention.Governing(r.after, name)[0]
	if before == after || topic.Events == 0 {
		return nil
	}
	var ordinary, forced uint64 // removed if they are finished, and even if they are not
	current, behind := retention.LimitsFor(name, before), r.holders.behind(name)
	exceeds := topic.Events > current.Events || topic.Bytes > current.Bytes && topic.Events > 1 // so it is held
	if len(behind) > 0 || exceeds {
		refusing := r.unlisted == nil && !slices.ContainsFunc(behind, func(h holder) bool { return !h.refuses(name) })
		forced, err = r.excess(ctx, topic, backlogLimits(name, before, refusing), backlogLimits(name, after, refusing), l)
	}
	if err == nil && !exceeds {
		ordinary, err = r.excess(ctx, topic, current, retention.LimitsFor(name, after), l)
	}
	if err != nil || ordinary+forced == 0 {
		return err
	}
	l.Events += max(ordinary, forced)
	l.AtMost = l.AtMost || after.WhenFull == protocol.WhenFullReject
	if l.Topics++; l.Topics == 1 {
		l.first = name
	}
	if forced > 0 && !l.unfinished {
		l.unfinished, l.behind = true, behind
	}
	return nil
}

// excess returns how many events of a topic are beyond its next limits, and notes in l if that is an estimate.
func (r policyChange) excess(ctx context.Context, topic protocol.TopicInfo, current, next retention.Limits, l *loss) (uint64, error) {
	if !next.Below(current) {
		return 0, nil
	}
	kept := min(topic.Events, next.Events)
	if next.Age < current.Age {
		young, err := r.client.History(ctx, []string{topic.Topic}, "@"+next.Age.String(), 1)
		switch {
		case err != nil:
			return 0, fmt.Errorf("cannot check the age of the events of %s: %w", topic.Topic, err)
		case len(young.Events) == 0 || young.Events[0].Offset > topic.LastOffset:
			kept = 0
		default:
			kept = min(kept, topic.LastOffset-young.Events[0].Offset+1)
		}
	}
	if topic.Bytes > next.Bytes {
		// The newest event stays, whatever its size.
		if fitting := max(1, uint64(float64(topic.Events)*float64(next.Bytes)/float64(topic.Bytes))); fitting < kept {
			kept, l.Estimated = fitting, true
		}
	}
	return topic.Events - kept, nil
}
