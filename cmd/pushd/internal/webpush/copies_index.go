package webpush

import (
	"context"
	"slices"
	"sync"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/sleep"
	"github.com/pushd/pushd/protocol/wire"
)

// retryIndex finds the retries of an event in one epoch of a retry topic. It takes four bytes per retry.
type retryIndex struct {
	broker  *broker.Broker
	topic   string
	epoch   uint64
	reading chan struct{} // capacity 1: held while retries are read, so that concurrent erasures share that work

	mu      sync.Mutex // guards what follows
	first   uint64     // the offset of hashes[0]; earlier retries have expired
	hashes  []uint32   // of the originals; elements never change
	cleared uint64     // expired retries below this offset are erased
}

func newRetryIndex(b *broker.Broker, info protocol.TopicInfo) *retryIndex {
	return &retryIndex{broker: b, topic: info.Topic, epoch: info.Epoch, reading: make(chan struct{}, 1), first: 1, cleared: 1}
}

// catchUp indexes the retries that a description of the topic covers. It erases those that have expired, since their
// originals are unknown. Erasing one expired event removes them all from the disks.
func (x *retryIndex) catchUp(ctx context.Context, info protocol.TopicInfo) (err error) {
	for done := false; !done && err == nil; {
		done, err = x.readMore(ctx, info)
	}
	x.mu.Lock()
	first, cleared := x.first, x.cleared
	x.mu.Unlock()
	if err != nil || first == cleared {
		return err
	}
	return x.clearBelow(ctx, first)
}

// clearBelow erases the retries below an offset, which have expired.
func (x *retryIndex) clearBelow(ctx context.Context, offset uint64) error {
	err := x.erase(ctx, []uint64{offset - 1})
	if err == nil {
		x.mu.Lock()
		defer x.mu.Unlock()
		x.cleared = max(x.cleared, offset)
	}
	return err
}

// readMore indexes some retries, and reports whether it has all that a description of the topic covers.
func (x *retryIndex) readMore(ctx context.Context, info protocol.TopicInfo) (done bool, err error) {
	select {
	case x.reading <- struct{}{}:
	case <-ctx.Done():
		return false, ctx.Err()
	}
	defer func() { <-x.reading }()
	from := x.expire(info.FirstOffset)
	upTo := min(info.LastOffset, from+indexChunk)
	err = x.read(ctx, from, upTo, x.add)
	stuck := x.expire(0) == from // the rest has expired since the description
	return upTo == info.LastOffset || stuck, err
}

// expire forgets the retries below an offset, and returns the next one to index.
func (x *retryIndex) expire(below uint64) (next uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if below > x.first {
		x.hashes, x.first = x.hashes[min(below-x.first, uint64(len(x.hashes))):], below
	}
	if len(x.hashes) == 0 {
		x.hashes = nil
	}
	return x.first + uint64(len(x.hashes))
}

func (x *retryIndex) add(retry *broker.Record) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if retry.Offset > x.first+uint64(len(x.hashes)) { // all before it have expired
		x.first, x.hashes = retry.Offset, nil
	}
	x.hashes = append(x.hashes, originalOf(retry).hash())
}

// read visits the retained retries between two offsets, inclusively.
func (x *retryIndex) read(ctx context.Context, from, upTo uint64, visit func(*broker.Record)) error {
	if from > upTo {
		return nil
	}
	selectors, err := protocol.ParseSelectors([]string{x.topic})
	if err != nil {
		return err
	}
	reader, err := x.broker.Subscribe(selectors, wire.Start{Kind: wire.StartOffset, N: int(from)}, broker.SubscribeOptions{})
	if err != nil {
		return err
	}
	defer reader.Close()
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	for from <= upTo {
		page, err := reader.Poll(ctx, int(min(upTo+1-from, protocol.MaxPageEvents)))
		if err != nil {
			return err
		}
		for _, item := range page.Items {
			if e := item.Event; e != nil && e.Epoch != x.epoch {
				return nil // the next list has the new epoch
			} else if e != nil && e.Offset >= from {
				visit(e)
				from = e.Offset + 1
			}
		}
		if len(page.Items) == 0 && page.UpToDate {
			return nil // the rest has expired
		}
		if len(page.Items) == 0 && !sleep.For(ctx, indexRetry) {
			return ctx.Err()
		}
	}
	return nil
}

// candidates returns the offsets of the retries that may be copies of some events, in order.
func (x *retryIndex) candidates(of *originals) (offsets []uint64) {
	x.mu.Lock()
	first, hashes := x.first, x.hashes
	x.mu.Unlock()
	for i, hash := range hashes {
		if of.hashes[hash] {
			offsets = append(offsets, first+uint64(i))
		}
	}
	return offsets
}

// eraseCopies reads the candidates, since hashes can collide, and erases those that are copies or have expired meanwhile.
func (x *retryIndex) eraseCopies(ctx context.Context, of *originals) error {
	offsets := x.candidates(of)
	spared := map[uint64]bool{}
	for rest := offsets; len(rest) > 0; {
		near, _ := slices.BinarySearch(rest, rest[0]+candidateSpan)
		err := x.read(ctx, rest[0], rest[near-1], func(retry *broker.Record) { spared[retry.Offset] = !of.include(ctx, retry) })
		if err != nil {
			return err
		}
		rest = rest[near:]
	}
	return x.erase(ctx, slices.DeleteFunc(offsets, func(offset uint64) bool { return spared[offset] }))
}

// erase succeeds if the topic or its epoch is gone.
func (x *retryIndex) erase(ctx context.Context, offsets []uint64) error {
	for part := range slices.Chunk(offsets, protocol.MaxEraseOffsets) {
		err := x.broker.EraseEvents(ctx, x.topic, x.epoch, part)
		if code := protocol.CodeOf(err); err != nil && code != protocol.NoSuchTopic && code != protocol.EventsGone {
			return err
		}
	}
	return nil
}
