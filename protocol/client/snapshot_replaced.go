package client

import (
	"context"

	"github.com/pushd/pushd/protocol"
)

// spareCatchUpPages lets a small backup catch up with a burst, and gives each partition several turns.
const spareCatchUpPages = 50

// pageBudget returns the page at which the backup has read as many pages again, plus those that some events fill.
func (b *backup) pageBudget(events uint64) uint64 {
	return 2*b.pages + events/protocol.MaxPageEvents + spareCatchUpPages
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

// saveReplacements reads on until it has an event of each topic whose listed events were replaced by newer ones.
// Publishers may replace those too, without end, so it has a budget. Afterwards, the missed topics are those that it
// gave up.
func (b *backup) saveReplacements(ctx context.Context) error {
	retained, err := b.forgetEmptied(ctx)
	if err != nil || len(b.topics.missed) == 0 {
		return err
	}
	lastPage := b.pageBudget(retained)
	err = b.saveUntil(ctx, func() bool { return len(b.topics.missed) == 0 || b.pages >= lastPage })
	if err != nil {
		return err
	}
	if b.pages < lastPage {
		clear(b.topics.missed) // the read is up to date, so the rest had no events
	}
	_, err = b.forgetEmptied(ctx)
	return err
}

// forgetEmptied keeps only the missed topics that still have events, which a gap does not tell. If any were missed, it
// lists all topics again, and returns the number of their events.
func (b *backup) forgetEmptied(ctx context.Context) (retained uint64, err error) {
	if len(b.topics.missed) == 0 {
		return 0, nil
	}
	replaced := map[uint64]bool{}
	err = b.admin.eachTopic(ctx, "", func(t *protocol.TopicInfo) {
		retained += t.Events
		if key := b.topics.key(t.Topic, t.Epoch); t.Events > 0 && b.topics.missed[key] {
			replaced[key] = true
		}
	})
	b.topics.missed = replaced
	return retained, err
}
