package pusher

import (
	"context"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/sleep"
	"github.com/pushd/pushd/protocol/wire"
)

// cached returns a cache channel's event, nil if there is none, and the cursor after it.
func (s *Service) cached(ctx context.Context, topic string) (last *protocol.Event, cursor string, err error) {
	reader, err := s.options.Broker.Subscribe(selectorsOf(topic), wire.Start{Kind: wire.StartLast, N: 1}, broker.SubscribeOptions{})
	if err != nil {
		return nil, "", err
	}
	defer reader.Close()
	batch, err := pollCache(ctx, reader, topic)
	if err != nil {
		return nil, "", err
	}
	for _, item := range batch.Items {
		if e := item.Event; e != nil && !isReserved(e.Type) && e.Type != protocol.ErasedType && s.timeToLive(&e.Event) > 0 {
			last = &e.Event
		}
	}
	return last, batch.Cursor, nil
}

// pollCache polls until a page has items or is up to date. An empty cache is certain only once a leader has confirmed it.
func pollCache(ctx context.Context, reader *broker.Subscription, topic string) (broker.Batch, error) {
	waiting, cancel := context.WithTimeout(ctx, cachePatience)
	defer cancel()
	for again := true; again; again = sleep.For(waiting, cachePause) {
		batch, err := reader.Poll(ctx, protocol.DefaultPageEvents)
		if err != nil || len(batch.Items) > 0 || batch.UpToDate {
			return batch, err
		}
	}
	return broker.Batch{}, protocol.NoLeader.Errorf("the cache of channel %s is temporarily unavailable; retry", protocol.Quote(channelOf(topic)))
}

func (s *Service) timeToLive(e *protocol.Event) time.Duration {
	now := time.Now
	if s.options.Now != nil {
		now = s.options.Now
	}
	return min(cacheTime, cacheTime-now().Sub(time.Unix(0, e.Time)))
}
