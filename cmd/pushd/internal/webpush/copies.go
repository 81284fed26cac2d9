package webpush

import (
	"context"
	"hash/crc32"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/sleep"
)

// Copies erases the retries of erased events. Every node has one, since a node without a key serves erasures too. It is
// safe for concurrent use.
type Copies struct {
	broker  *broker.Broker
	catalog Catalog
	stop    context.CancelFunc
	stopped chan struct{}

	mu      sync.Mutex             // guards indexes
	indexes map[string]*retryIndex // by retry topic
}

// FollowCopies begins to index the stored retries, if the cluster uses Web Push.
func FollowCopies(b *broker.Broker, catalog Catalog) *Copies {
	ctx, stop := context.WithCancel(context.Background())
	c := &Copies{broker: b, catalog: catalog, stop: stop, stopped: make(chan struct{})}
	go func() {
		defer close(c.stopped)
		for sleep.For(ctx, indexPeriod) {
			c.follow(ctx)
		}
	}()
	return c
}

// Close stops indexing.
func (c *Copies) Close() {
	c.stop()
	<-c.stopped
}

// follow reads new retries, and rests for as long as it works. After an error, the next call or an erasure continues.
func (c *Copies) follow(ctx context.Context) {
	if c.catalog.Current().Consumer(protocol.WebPushRetryConsumer) == nil {
		return
	}
	topics, err := c.list(ctx, changeTimeout)
	for _, info := range topics {
		for x, done := c.indexOf(info), false; !done && err == nil; {
			began := time.Now()
			done, err = x.readMore(ctx, info)
			sleep.For(ctx, time.Since(began))
		}
	}
}

// Erase erases the retries of events that have just been erased. After an error, the erasure has to be repeated.
func (c *Copies) Erase(ctx context.Context, topic string, epoch uint64, offsets []uint64) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	err := c.catchUp(ctx, topic)
	if err == nil {
		err = c.eraseIndexed(ctx, newOriginals(c.broker, topic, epoch, offsets))
	}
	if err != nil {
		return protocol.OutcomeUnknown.Errorf("the events were erased, but their Web Push retries may not be; repeat the erasure (%v)", err)
	}
	return nil
}

// catchUp indexes all retries, and erases those that have expired, unless the topic cannot have any. Retries are in all
// partitions, and no other erasure may depend on those.
func (c *Copies) catchUp(ctx context.Context, topic string) error {
	sender := c.catalog.Current().Consumer(protocol.WebPushConsumer)
	if sender == nil || !canHaveDevices(topic) || !covers(sender.Spec.Topics, topic) {
		return nil
	}
	topics, err := c.list(ctx, otherPatience)
	if err != nil {
		_, err = c.broker.Topic(ctx, protocol.WebPushDevicesPrefix+topic)
		if protocol.CodeOf(err) == protocol.NoSuchTopic {
			return nil
		}
		topics, err = c.list(ctx, changeTimeout)
	}
	if err != nil {
		return err
	}
	var group errgroup.Group
	group.SetLimit(retryShards)
	for _, info := range topics {
		group.Go(func() error { return c.indexOf(info).catchUp(ctx, info) })
	}
	return group.Wait()
}

// list describes the retry topics, with every retry that was acknowledged before the call.
func (c *Copies) list(ctx context.Context, timeout time.Duration) (topics []protocol.TopicInfo, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for after, more := "", true; more; more = after != "" {
		page, err := c.broker.Topics(ctx, protocol.WebPushRetryPrefix, after, protocol.MaxPageEvents)
		if err != nil {
			return nil, err
		}
		topics, after = append(topics, page.Topics...), page.Next
	}
	return topics, nil
}

// indexOf returns the index of a retry topic's epoch.
func (c *Copies) indexOf(info protocol.TopicInfo) *retryIndex {
	c.mu.Lock()
	defer c.mu.Unlock()
	if x := c.indexes[info.Topic]; x != nil && x.epoch == info.Epoch {
		return x
	}
	if c.indexes == nil {
		c.indexes = map[string]*retryIndex{}
	}
	c.indexes[info.Topic] = newRetryIndex(c.broker, info)
	return c.indexes[info.Topic]
}

// eraseIndexed erases the copies that the indexes have.
func (c *Copies) eraseIndexed(ctx context.Context, of *originals) error {
	c.mu.Lock()
	indexes := slices.Collect(maps.Values(c.indexes))
	c.mu.Unlock()
	var group errgroup.Group
	group.SetLimit(retryShards)
	for _, x := range indexes {
		group.Go(func() error { return x.eraseCopies(ctx, of) })
	}
	return group.Wait()
}

// originals are erased events of one topic.
type originals struct {
	broker  *broker.Broker
	topic   string
	epoch   uint64
	offsets map[uint64]bool
	hashes  map[uint32]bool
}

func newOriginals(b *broker.Broker, topic string, epoch uint64, offsets []uint64) *originals {
	o := &originals{broker: b, topic: topic, epoch: epoch, offsets: map[uint64]bool{}, hashes: map[uint32]bool{}}
	for _, offset := range offsets {
		o.offsets[offset], o.hashes[original{topic: topic, offset: offset}.hash()] = true, true
	}
	return o
}

// include reports whether a retry is a copy of one of the events. A restore or a forced recovery changes the epoch, so that
// spares a retry only if it is the topic's current one.
func (o *originals) include(ctx context.Context, retry *broker.Record) bool {
	of := originalOf(retry)
	if of.topic != o.topic || !o.offsets[of.offset] {
		return false
	}
	if of.epoch == o.epoch || of.epoch == 0 {
		return true
	}
	info, err := o.broker.Topic(ctx, o.topic)
	return err != nil || info.Epoch != of.epoch
}

// original names the event of which a retry is a copy.
type original struct {
	topic         string
	epoch, offset uint64
}

// originalOf returns the zero value for a retry that is erased.
func originalOf(retry *broker.Record) (o original) {
	for _, h := range retry.Headers {
		switch h.Name {
		case headerTopic:
			o.topic = h.Value
		case headerEpoch:
			o.epoch, _ = strconv.ParseUint(h.Value, 10, 64) // zero is unknown
		case headerOffset:
			o.offset, _ = strconv.ParseUint(h.Value, 10, 64) // zero matches no event
		}
	}
	return o
}

// hash ignores the epoch.
func (o original) hash() uint32 {
	return crc32.ChecksumIEEE([]byte(o.topic)) ^ uint32(o.offset)
}
