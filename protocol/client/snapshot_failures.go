package client

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/sleep"
)

// failurePrefixes name the topics to which unfinished events move: dead letters, and the retries of Web Push.
var failurePrefixes = []string{protocol.WebhookDeadPrefix, protocol.ConsumerDeadPrefix, protocol.WebPushRetryPrefix}

func isFailureTopic(topic string) bool {
	return slices.ContainsFunc(failurePrefixes, func(prefix string) bool { return strings.HasPrefix(topic, prefix) })
}

// noteRemoval postpones the list of failures, because a limit that drops an event does not wait for its dead letter.
func (b *backup) noteRemoval() { b.failuresDue = time.Now().Add(deadLetterDelay) }

// saveFailures saves what became of the events that the read missed, or that are in no saved backlog. It follows both,
// so one list has them all.
//
// It reads no other topics. A restore discards a topic's events before a gap, so a later gap could cost saved events
// whose dead letters are not in the list.
func (b *backup) saveFailures(ctx context.Context) error {
	if !sleep.For(ctx, time.Until(b.failuresDue)) {
		return ctx.Err()
	}
	var selectors []string
	for _, prefix := range failurePrefixes {
		if !isSaved(b.selectors, prefix) {
			continue
		}
		selectors = append(selectors, systemSelector(prefix))
		if err := b.admin.eachTopic(ctx, prefix, b.failures.add); err != nil {
			return err
		}
	}
	if b.failures.allRead() {
		return nil
	}
	b.selectors = selectors
	return b.saveUntil(ctx, b.failures.allRead)
}
