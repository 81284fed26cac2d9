package webhook

import (
	"fmt"
	"slices"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/consumer"
	"github.com/pushd/pushd/protocol"
)

// How the topics of a parallel reader share its open events. A topic always gets one, up to consumer.MaxOpenEvents. It
// gets more only while fewer than these are open.
const (
	manyFailures = 1024                         // a reader with more failed events is crowded
	openForAll   = manyFailures + 1000          // unless it is crowded
	openForSound = consumer.MaxOpenEvents - 512 // then, for topics without failed events
	openForRest  = openForSound - 256           // and for the others

	unknownBacklog = 1 << 30 // of a stream that another reader has begun
)

// share is the part of a reader that keeps one topic's backlog or failures from holding up the others.
type share struct {
	failed   int            // open events that have failed
	failedOf map[string]int // the same by topic
	heldBack bool           // a stream may have been handed over whole
	turn     int
}

func (s *share) crowded() bool { return s.failed > manyFailures }

// noteFailed counts an event as failed until it is finished.
func (n *reader) noteFailed(it *item) {
	if it.failed {
		return
	}
	it.failed, it.failedIn = true, n.topicOf(it)
	if n.share.failedOf == nil {
		n.share.failedOf = map[string]int{}
	}
	n.share.failed++
	n.share.failedOf[it.failedIn]++
}

// topicOf returns an event's topic, which the replicated state has only for streams.
func (n *reader) topicOf(it *item) string {
	if it.topic != "" {
		return it.topic
	}
	return broker.ExpiryOf(n.lead.expirer.partition()).TopicOf(it.position)
}

// forget stops counting a finished event.
func (s *share) forget(it *item) {
	if !it.failed {
		return
	}
	s.failed--
	if s.failedOf[it.failedIn]--; s.failedOf[it.failedIn] == 0 {
		delete(s.failedOf, it.failedIn)
	}
}

// mayOpenMore reports whether a topic may have an open event besides its stream. A rejecting endpoint counts as
// crowded, since its reader opens all that it may.
func (n *reader) mayOpenMore(topic string) bool {
	switch {
	case n.ordered:
		return false
	case !n.share.crowded() && !n.endpoint.breaker.rejecting:
		return len(n.open) < openForAll
	case n.share.failedOf[topic] == 0:
		return len(n.open) < openForSound
	}
	return len(n.open) < openForRest
}

// needsStream reports whether a parallel reader's next event begins a stream, so that its topic's backlog does not hide
// the other topics. That waits for the upgrade, since an older leader delivers a stream one event at a time.
func (n *reader) needsStream(topic string) bool {
	wanted, has := n.readAhead()
	return n.lead.d.sharing && (has >= wanted/2 || !n.mayOpenMore(topic))
}

// pop takes a ready event out of the queue, for a request or a lease. If it is a stream, the topic's next event joins
// the end of the queue, so topics take turns.
func (n *reader) pop(i int) *item {
	it := n.ready[i]
	copy(n.ready[1:], n.ready[:i])
	n.ready[0] = nil
	n.ready = n.ready[1:]
	it.sending = true
	if !n.split(it) && it.stream && !n.ordered {
		n.share.heldBack = true
	}
	return it
}

// nextTurn returns the index of the ready event to hand over. Retries that are due leave every other turn to the topics
// without failures.
func (n *reader) nextTurn() int {
	if n.share.turn++; n.share.turn%2 == 0 || !n.ready[0].failed {
		return 0
	}
	return max(slices.IndexFunc(n.ready, func(it *item) bool { return !it.failed && n.share.failedOf[it.topic] == 0 }), 0)
}

// split makes a single event of a stream, and continues the stream at the topic's next event. Without room the stream
// stays whole, and its topic waits as in an ordered reader.
func (n *reader) split(it *item) bool {
	if !it.stream || it.dead != nil || !n.mayOpenMore(it.topic) {
		return false
	}
	next, had := n.follow(it.topic, it.position, 0)
	it.stream = false
	n.touch(it)
	n.advance(it, next, had)
	return true
}

// follow returns the position of a topic's next event among those that were read, 0 if there is none, and the offset
// before it. It reports the events that were lost in between. had is the offset at after, 0 if it is unknown.
func (n *reader) follow(topic string, after, had uint64) (next, before uint64) {
	next, lost := n.lead.expirer.partition().NextOf(topic, after, n.readUpTo(), had)
	n.lead.expirer.noteRemovals() // NextOf may have skipped an event that was removed just now
	n.lead.d.noteGaps(n, lost)
	if len(lost) > 0 {
		had = lost[len(lost)-1].To
	}
	return next, had
}

// advance moves a topic's stream from an event to a position, or ends it at 0.
func (n *reader) advance(from *item, position, had uint64) {
	if position == 0 {
		delete(n.streams, from.topic)
		return
	}
	n.add(&item{position: position, topic: from.topic, stream: true, seen: had, backlog: max(from.backlog-1, 0)})
}

// resumeTopics splits the streams that were handed over whole, as far as there is room now.
func (n *reader) resumeTopics() {
	if !n.share.heldBack || n.ended || len(n.open) >= openForAll {
		return
	}
	n.share.heldBack = false
	for _, it := range n.streams {
		if (it.tries > 0 || it.sending) && !n.split(it) && !n.ordered {
			n.share.heldBack = true
		}
	}
}

// unfold splits the ready streams, so that a rejecting endpoint can be tried with their newer events.
func (n *reader) unfold() {
	for i := 0; i < len(n.ready) && len(n.open) < openForSound && !n.ordered; i++ {
		n.split(n.ready[i])
	}
}

// readyEvents estimates how many events can be handed over now, up to about one pull's limit.
func (n *reader) readyEvents() (events int) {
	for _, it := range n.ready {
		if events++; it.stream && n.mayOpenMore(it.topic) {
			events += min(it.backlog, protocol.MaxPullEvents)
		}
		if events >= protocol.MaxPullEvents {
			break
		}
	}
	return events
}

// limitReached says why a partition's new events wait, and returns "" if they do not.
func limitReached(info broker.ConsumerInfo) string {
	switch {
	case info.Leased >= maxLeases:
		return fmt.Sprintf("new events wait: a partition has reached its limit of %d leases", maxLeases)
	case info.Leased+info.Retrying >= consumer.MaxOpenEvents:
		return fmt.Sprintf("new events wait: a partition has reached its limit of %d events that await a retry or are in progress", consumer.MaxOpenEvents)
	case info.Retrying > manyFailures, info.Leased+info.Retrying >= openForAll:
		return fmt.Sprintf("%d events of a partition await a retry, so newer events of their topics may wait; other topics continue", info.Retrying)
	}
	return ""
}
