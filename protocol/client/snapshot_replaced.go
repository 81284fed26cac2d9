package client

import (
	"context"

	"github.com/pushd/pushd/protocol"
)

// spareCatchUpPages lets a small backup catch up with a burst, and gives each partition several turns.
const spareCatchUpPages = 50

// saveReplacements reads on until it has an event of each topic whose listed events were replaced by newer ones.
// Publishers may replace those too, without end. So it reads at most as many pages as the backup has read already, plus
// those that the cluster's events fill. Afterwards, the missed topics are those that it gave up.
func (b *backup) saveReplacements(ctx context.Context) error {
	retained, err := b.forgetEmptied(ctx)
	if err != nil || len(b.topics.missed) == 0 {
		return err
	}
	lastPage := 2*b.pages + retained/protocol.MaxPageEvents + spareCatchUpPages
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
