package client

import (
	"context"
	"maps"

	"github.com/pushd/pushd/protocol"
)

const (
	spareCatchUpPages = 50      // lets a small backup catch up with a burst, and gives each partition several turns
	pageBytes         = 1 << 20 // after which a server ends a page
)

// pageBudget returns the page at which the backup has read as many pages again, plus those that some events fill.
func (b *backup) pageBudget(events, bytes uint64) uint64 {
	return 2*b.pages + events/protocol.MaxPageEvents + bytes/pageBytes + spareCatchUpPages
}

// passExpired lists the topics again, and stops waiting for events that are gone. The first list may have counted
// events that had just expired when the read began, for which the read reports no gap.
func (b *backup) passExpired(ctx context.Context) error {
	return b.admin.eachTopic(ctx, "", func(t *protocol.TopicInfo) {
		gone := protocol.Gap{Topic: t.Topic, Epoch: t.Epoch, To: t.LastOffset}
		if t.Events > 0 {
			gone.To = max(t.FirstOffset, 1) - 1
		}
		if gone.To > 0 {
			b.topics.passGap(&gone)
			b.noteRemoval()
		}
	})
}

// saveReplacements reads on until it is up to date, for the topics most of whose events were replaced by newer ones.
// Publishers may prevent that, so it has a budget. Afterwards, the missed topics are those that it still lacks most of.
func (b *backup) saveReplacements(ctx context.Context) error {
	if len(b.topics.missed) == 0 && !b.topics.hasCutTopics() {
		return nil
	}
	replaced, events, bytes, err := b.findReplaced(ctx)
	if err != nil || len(replaced) == 0 {
		return err
	}
	b.replaced = replaced
	defer func() { b.replaced = nil }()
	lastPage := b.pageBudget(events, bytes)
	err = b.saveUntil(ctx, func() bool { return b.pages >= lastPage })
	if err != nil {
		return err
	}
	if b.pages < lastPage {
		clear(b.topics.missed) // the read is up to date, so the rest had no events
		return nil
	}
	lacking, _, _, err := b.findReplaced(ctx)
	maps.Copy(b.topics.missed, lacking)
	return err
}

// skips reports whether saveReplacements leaves an event out. A restore discards a topic's events before a gap, so one
// that is saved whole must get no later ones. The topics of failures are still being read.
func (b *backup) skips(e *protocol.Event) bool {
	return b.replaced != nil && !b.replaced[b.topics.key(e.Topic, e.Epoch)] && !isFailureTopic(e.Topic)
}

// findReplaced lists all topics again, and returns those that the backup lacks most of, with the number and size of all
// events. Afterwards, the missed topics are only those that still have events, which a gap does not tell.
func (b *backup) findReplaced(ctx context.Context) (replaced map[uint64]bool, events, bytes uint64, err error) {
	replaced = map[uint64]bool{}
	err = b.admin.eachTopic(ctx, "", func(t *protocol.TopicInfo) {
		events, bytes = events+t.Events, bytes+t.Bytes
		if b.topics.lacksMost(t) {
			replaced[b.topics.key(t.Topic, t.Epoch)] = true
		}
	})
	maps.DeleteFunc(b.topics.missed, func(key uint64, _ bool) bool { return !replaced[key] })
	return replaced, events, bytes, err
}
