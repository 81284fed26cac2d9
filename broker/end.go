package broker

import (
	"slices"

	"github.com/pushd/pushd/broker/command"
	"github.com/pushd/pushd/broker/topics"
	"github.com/pushd/pushd/internal/internode"
	"github.com/pushd/pushd/protocol"
)

// HasApplicationFormat reports whether nodes below peer protocol version 6 cannot read one of b's replicas.
func HasApplicationFormat(b *Broker) bool {
	return slices.ContainsFunc(b.replicas(), func(p *Partition) bool {
		p.mu.RLock()
		defer p.mu.RUnlock()
		return stateFlags(p) > hasPolicies || p.extendedLog
	})
}

// prepareExtended applies the rules for senders and ends to an event that is about to be published.
func prepareExtended(b *Broker, p *pending, ack protocol.Ack) error {
	e := &p.Event
	if e.Sender != "" && !b.options.has(internode.ExtendedEvents) {
		e.Sender = ""
	}
	// A dead letter of an end is only a copy.
	if e.End = e.End && ack != protocol.AckNone && !protocol.IsSystemTopic(e.Topic); e.End {
		p.Named, p.Producer = false, nil // an end is never the duplicate of an ordinary event
		return b.options.require(internode.ExtendedEvents, "ending a topic")
	}
	if ack == protocol.AckNone && knowsEnd(b, e.Topic) {
		return errEnded(e.Topic)
	}
	return nil
}

// knowsEnd reports whether this node's replica or feed has the end of a topic. Ephemeral events do not pass the leader,
// so both the publishing and the receiving node check it.
func knowsEnd(b *Broker, topic string) bool {
	current := b.catalog.Load()
	if len(current.Partitions) == 0 {
		return false
	}
	partition := current.PartitionOf(topic)
	if replica := b.local(partition); replica != nil {
		return endOf(replica, topic) != 0
	}
	f := b.feeds.Get(partition)
	return f != nil && f.HasEnd(topic)
}

func errEnded(topic string) error {
	return protocol.TopicEnded.Errorf("topic %s has ended and accepts no more events; publish to another topic", topic)
}

// resultAfterEnd rejects a publish to an ended topic, or reports a second end as a duplicate. p.mu is held.
func resultAfterEnd(p *Partition, t *topics.Topic, q *command.Proposal) command.Result {
	switch {
	case !q.Event.End:
		return command.Result{Err: errEnded(t.Name)}
	case t.Events() == 0: // its id and time have expired with it
		return command.Result{Offset: t.Last, Epoch: p.epochOf(t), Duplicate: true}
	}
	return command.Result{Epoch: p.epochOf(t), Position: t.LastPosition, Duplicate: true} // findOriginal completes it
}

// endOf returns the position of the event that ended a topic, 0 if the topic has not ended.
func endOf(p *Partition, topic string) uint64 {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if !p.extended {
		return 0
	}
	if t := p.topics.Find(topic); t != nil && t.Ended() {
		return t.LastPosition
	}
	return 0
}

// endedBy reports whether all selectors are topics that ended at or before a position.
func endedBy(p *Partition, selectors []protocol.Selector, position uint64) bool {
	return !slices.ContainsFunc(selectors, func(s protocol.Selector) bool {
		if s.Pattern() {
			return true
		}
		end := endOf(p, s.String())
		return end == 0 || end > position
	})
}

// allEnded reports whether the last read of each cursor has passed the end of its topics.
func allEnded(cursors []*partitionCursor) bool {
	return !slices.ContainsFunc(cursors, func(c *partitionCursor) bool { return !c.ended })
}
