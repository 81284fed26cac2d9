package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/retention"
)

// Limits of counting the events that a change of policy deletes. Each topic can take a request.
const (
	maxCountedTopics = 50_000
	maxCountTime     = 10 * time.Second
)

// A loss is the stored events that a command deletes, counted before it acts.
type loss struct {
	Events    uint64 `json:"events"`
	Topics    int    `json:"topics"`
	Estimated bool   `json:"estimated,omitempty"` // a size limit applies, and only the average size of events is known
	AtMost    bool   `json:"at_most,omitempty"`   // those that a consumer has not finished are kept

	first string // the first of the topics
	err   error  // why the count is incomplete
}

func dryRunFlag() cli.Flag {
	return &cli.BoolFlag{Name: "dry-run", Usage: "print how many events would be deleted, and change nothing"}
}

func (l loss) String() string {
	text := counted(l.Events, "event")
	if l.Estimated {
		text = "about " + text
	}
	switch {
	case l.Topics == 1:
		text += " of " + l.first
	case l.Topics > 1:
		text += fmt.Sprintf(" of %d topics", l.Topics)
	}
	if l.AtMost {
		return "up to " + text + ", but none that a consumer has yet to finish"
	}
	return text
}

func counted(n uint64, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}

// preview is the result of --dry-run.
func (l loss) preview(p *printer) error {
	if l.err != nil {
		return fmt.Errorf("count the events: %w", l.err)
	}
	return p.show(l, "would delete "+l.String())
}

// report follows the deletion. It uses standard error, since scripts parse standard output.
func (l loss) report(c *cli.Context) {
	switch {
	case l.err != nil:
		warnf(c, "events may have been deleted, but could not be counted: %v", l.err)
	case l.Topics > 0:
		_, _ = fmt.Fprintln(c.App.ErrWriter, "deleted", l)
	}
}

// A policyChange predicts the effect of setting or removing the policy of a pattern.
type policyChange struct {
	client        *client.Client
	pattern       string
	before, after []protocol.Policy // ordered by [retention.Compare]
}

func (r policyChange) loss(ctx context.Context) (l loss) {
	if !r.lowersLimit() {
		return l
	}
	ctx, cancel := context.WithTimeout(ctx, maxCountTime)
	defer cancel()
	prefix, _, _ := strings.Cut(r.pattern, "*")
	after := ""
	for range maxCountedTopics / protocol.MaxPageEvents {
		page, err := r.client.Admin().Topics(ctx, prefix, after, protocol.MaxPageEvents)
		if err != nil {
			l.err = fmt.Errorf("cannot check its topics: %w", err)
			return l
		}
		for _, topic := range page.Topics {
			if l.err = r.count(ctx, topic, &l); l.err != nil {
				return l
			}
		}
		if after = page.Next; after == "" || prefix == r.pattern {
			return l
		}
	}
	l.err = fmt.Errorf("there are more than %d topics to check for events that would be deleted", maxCountedTopics)
	return l
}

// lowersLimit reports whether any topic of the pattern may get a lower limit.
func (r policyChange) lowersLimit() bool {
	highest, before := retention.LimitsFor(r.pattern, retention.Inherit(r.before, r.pattern)), retention.Governing(r.before, r.pattern)
	for _, p := range retention.Governing(r.after, r.pattern) {
		if retention.LimitsFor(r.pattern, p).Below(highest) || slices.ContainsFunc(before, func(b protocol.Policy) bool { return dropLimits(p).Below(dropLimits(b)) }) {
			return true
		}
	}
	return false
}

// dropLimits returns the limits of a policy that also remove events which a consumer has not finished.
func dropLimits(p protocol.Policy) retention.Limits {
	limits, rejects := retention.LimitsOf(p), p.WhenFull == protocol.WhenFullReject
	if rejects || p.MaxEvents == 0 {
		limits.Events = retention.UnlimitedCount
	}
	if rejects || p.MaxBytes == 0 {
		limits.Bytes = retention.UnlimitedCount
	}
	return limits
}

// count adds what one topic loses to l.
func (r policyChange) count(ctx context.Context, topic protocol.TopicInfo, l *loss) error {
	before, after := retention.Governing(r.before, topic.Topic)[0], retention.Governing(r.after, topic.Topic)[0]
	current, next := retention.LimitsFor(topic.Topic, before), retention.LimitsFor(topic.Topic, after)
	if topic.Events > current.Events || topic.Bytes > current.Bytes && topic.Events > 1 { // a consumer holds the excess
		current, next = dropLimits(before), dropLimits(after)
	}
	if topic.Events == 0 || !next.Below(current) {
		return nil
	}
	kept := min(topic.Events, next.Events)
	if next.Age < current.Age {
		young, err := r.client.History(ctx, []string{topic.Topic}, "@"+next.Age.String(), 1)
		switch {
		case err != nil:
			return fmt.Errorf("cannot check the age of the events of %s: %w", topic.Topic, err)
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
	if kept < topic.Events {
		l.Events += topic.Events - kept
		l.AtMost = l.AtMost || after.WhenFull == protocol.WhenFullReject
		if l.Topics++; l.Topics == 1 {
			l.first = topic.Topic
		}
	}
	return nil
}
