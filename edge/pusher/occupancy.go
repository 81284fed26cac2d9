package pusher

import (
	"context"
	"strconv"
	"sync"
	"time"

	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// occupancy tells the cluster which channels have subscribers on this node, if a webhook or
// subscription counts need that. The node is one presence member per channel, under the name
// of the channel's record, with its count as info. Presence then handles dead nodes.
type occupancy struct {
	service *Service
	wake    chan struct{} // capacity 1

	// These belong to run.
	shares   map[string]*share // by topic
	deferred map[string]bool   // like dirty, for large channels that wait for their interval

	mu    sync.Mutex      // guards dirty
	dirty map[string]bool // topics to update; true if there is a new subscriber
}

// share is this node's part of an occupied channel.
type share struct {
	member api.Attendance
	watch  api.Attendance // nil without subscription counts
	own    int            // the count that other nodes have
	total  int            // the count that subscribers have
	next   time.Time      // of the earliest update
}

func newOccupancy(s *Service) *occupancy {
	return &occupancy{service: s, wake: make(chan struct{}, 1), shares: map[string]*share{}, deferred: map[string]bool{}, dirty: map[string]bool{}}
}

// changed is called after a subscription has begun or ended.
func (o *occupancy) changed(settings *App, topic string, joined bool) {
	if settings.SubscriptionCount || o.service.webhooks.Version() != nil {
		o.mark(topic, joined)
	}
}

func (o *occupancy) mark(topic string, joined bool) {
	o.mu.Lock()
	o.dirty[topic] = o.dirty[topic] || joined
	o.mu.Unlock()
	select {
	case o.wake <- struct{}{}:
	default:
	}
}

func (o *occupancy) run(ctx context.Context) {
	tick := time.NewTicker(upkeepInterval)
	defer tick.Stop()
	var webhooks any
	for {
		select {
		case <-ctx.Done():
			return
		case <-o.wake:
			o.update(ctx)
			time.Sleep(countPause)
		case <-tick.C:
			for topic, joined := range o.deferred {
				o.mark(topic, joined)
			}
			clear(o.deferred)
		}
		if version := o.service.webhooks.Version(); version != webhooks {
			webhooks = version
			o.markAll()
		}
	}
}

func (o *occupancy) markAll() {
	for topic := range o.shares {
		o.mark(topic, false)
	}
	for _, a := range o.service.apps.Load().byID {
		for _, topic := range a.registry.topics() {
			o.mark(topic, false)
		}
	}
}

func (o *occupancy) update(ctx context.Context) {
	o.mu.Lock()
	dirty := o.dirty
	o.dirty = map[string]bool{}
	o.mu.Unlock()
	counted := map[string]*app{}
	for topic, joined := range dirty {
		id, _ := splitTopic(topic)
		if a := o.service.app(id); o.announce(ctx, a, topic, joined) {
			counted[topic] = a
		}
	}
	o.watch(ctx, counted)
	known, cancel := context.WithCancel(ctx)
	cancel() // lists do not wait for other nodes: the watch reports what arrives later
	for topic, a := range counted {
		o.sendCount(known, a, topic, dirty[topic])
	}
}

// announce updates this node's member. It reports whether subscribers may need a new count.
// a is nil if the app was removed.
func (o *occupancy) announce(ctx context.Context, a *app, topic string, joined bool) bool {
	s, options, channel, record := o.shares[topic], &o.service.options, channelOf(topic), recordOf(topic, channelRecords)
	own, counts, recorded := 0, false, o.service.webhooks.wantsOccupancy(record)
	if a != nil && !isUser(channel) {
		own, counts = a.registry.usage(topic, false).Subscriptions, a.settings.Load().SubscriptionCount
	}
	if recorded && own > 0 && s == nil {
		defer options.Joined()
	}
	switch {
	case own == 0 || !counts && (!recorded || isPresence(channel)): // a presence channel is recorded from its members
		o.withdraw(topic)
		return false
	case s == nil:
		members, _, err := options.Presence.Enter(ctx, api.Entry{Topics: []string{record}, ID: options.NodeID})
		if err != nil {
			options.Log.Debug("occupancy not announced", "topic", topic, "err", err)
			return false
		}
		s = &share{member: members[0]}
		o.shares[topic] = s
	case time.Now().Before(s.next):
		o.deferred[topic] = o.deferred[topic] || joined
		return false
	}
	if !counts {
		own = 0
	}
	s.publish(own)
	return counts
}

func (s *share) publish(own int) {
	if own != s.own {
		s.own = own
		s.member.Update(strconv.AppendInt(nil, int64(own), 10))
	}
}

func (o *occupancy) withdraw(topic string) {
	s := o.shares[topic]
	if s == nil {
		return
	}
	delete(o.shares, topic)
	s.publish(0)
	s.member.Leave(departureGrace)
	if s.watch != nil {
		s.watch.Leave(0)
	}
}

// watch follows the other nodes' counts. It makes one call, because that waits for those nodes.
func (o *occupancy) watch(ctx context.Context, counted map[string]*app) {
	var records []string
	var shares []*share
	for topic := range counted {
		if s := o.shares[topic]; s.watch == nil {
			records, shares = append(records, recordOf(topic, channelRecords)), append(shares, s)
		}
	}
	if records == nil {
		return
	}
	watches, _, err := o.service.options.Presence.Enter(ctx, api.Entry{Topics: records, Tell: func(c *wire.PresenceChange) {
		topic, _ := splitRecord(c.Topic)
		o.mark(topic, false)
	}})
	if err != nil {
		o.service.options.Log.Debug("subscription counts not watched", "err", err)
	}
	for i, watch := range watches {
		shares[i].watch = watch
	}
}

func (o *occupancy) sendCount(ctx context.Context, a *app, topic string, joined bool) {
	s, total := o.shares[topic], 0
	nodes, err := o.service.options.Presence.List(ctx, recordOf(topic, channelRecords), "", protocol.MaxPageMembers)
	for _, node := range nodes.Members {
		n, _ := strconv.Atoi(string(node.Info)) // a node without a count adds nothing
		total += n
	}
	if err != nil || total == s.total && !joined {
		return
	}
	if s.total = total; total > maxPromptCount {
		s.next = time.Now().Add(countInterval)
	}
	channel := channelOf(topic)
	out := frame{event: "pusher_internal:subscription_count", channel: channel, data: `{"subscription_count":` + strconv.Itoa(total) + `}`}.append(nil)
	for _, c := range a.registry.counted(topic) {
		c.post(func() {
			if c.find(channel) >= 0 && c.encoder().mayNotify(channel) {
				c.push(out)
			}
		})
	}
}
