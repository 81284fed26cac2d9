package progress

import (
	"slices"

	"github.com/pushd/pushd/protocol"
)

// share is the part of a reader that keeps one topic's backlog or failures from holding up the others.
type share struct {
	failed   int            // open events that have failed
	failedOf map[string]int // the same by topic
	heldBack bool           // a stream may have been handed over whole
	turn     int
}

func (s *share) crowded() bool { return s.failed > ManyFailures }

// Failed returns how many open events have failed.
func (r *Reader) Failed() int { return r.share.failed }

// noteFailed counts an event as failed until it is finished.
func (r *Reader) noteFailed(it *Item) {
	if it.failed {
		return
	}
	it.failed, it.failedIn = true, r.TopicOf(it)
	if r.share.failedOf == nil {
		r.share.failedOf = map[string]int{}
	}
	r.share.failed++
	r.share.failedOf[it.failedIn]++
}

// forget stops counting a finished event.
func (s *share) forget(it *Item) {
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
func (r *Reader) mayOpenMore(topic string) bool {
	switch {
	case r.Ordered:
		return false
	case !r.share.crowded() && !r.Owner.Settings().Rejecting:
		return len(r.Open) < OpenForAll
	case r.share.failedOf[topic] == 0:
		return len(r.Open) < openForSound
	}
	return len(r.Open) < openForRest
}

// needsStream reports whether a parallel reader's next event begins a stream, so that its topic's backlog does not hide
// the other topics.
func (r *Reader) needsStream(topic string) bool {
	wanted, has := r.readAhead()
	return r.Owner.Settings().Streams && (has >= wanted/2 || !r.mayOpenMore(topic))
}

// Pop takes the ready event at an index out of the queue, and marks it as sending. If it is a stream, the topic's next
// event joins the end of the queue, so topics take turns.
func (r *Reader) Pop(i int) *Item {
	it := r.Ready[i]
	copy(r.Ready[1:], r.Ready[:i])
	r.Ready[0] = nil
	r.Ready = r.Ready[1:]
	it.Sending = true
	if !r.split(it) && it.Stream && !r.Ordered {
		r.share.heldBack = true
	}
	return it
}

// NextTurn returns the index of the ready event to hand over; there must be one. Retries that are due leave every other
// turn to the topics without failures.
func (r *Reader) NextTurn() int {
	if r.share.turn++; r.share.turn%2 == 0 || !r.Ready[0].failed {
		return 0
	}
	return max(slices.IndexFunc(r.Ready, func(it *Item) bool { return !it.failed && r.share.failedOf[it.Topic] == 0 }), 0)
}

// split makes a single event of a stream, and continues the stream at the topic's next event. Without room the stream
// stays whole, and its topic waits as in an ordered reader.
func (r *Reader) split(it *Item) bool {
	if !it.Stream || it.Dead != nil || !r.mayOpenMore(it.Topic) {
		return false
	}
	next, had := r.Log.Follow(it.Topic, it.Position, 0)
	it.Stream = false
	r.touch(it)
	r.advance(it, next, had)
	return true
}

// advance moves a topic's stream from an event to a position, or ends it at 0.
func (r *Reader) advance(from *Item, position, had uint64) {
	if position == 0 {
		delete(r.Streams, from.Topic)
		return
	}
	r.Add(&Item{Position: position, Topic: from.Topic, Stream: true, Seen: had, backlog: max(from.backlog-1, 0)}, true)
}

// ResumeTopics splits the streams that were handed over whole, as far as there is room now.
func (r *Reader) ResumeTopics() {
	if !r.share.heldBack || len(r.Open) >= OpenForAll {
		return
	}
	r.share.heldBack = false
	var whole []*Item
	for _, it := range r.Streams {
		if it.Tries > 0 || it.Sending {
			whole = append(whole, it)
		}
	}
	slices.SortFunc(whole, byPosition)
	for _, it := range whole {
		if !r.split(it) && !r.Ordered {
			r.share.heldBack = true
		}
	}
}

// Unfold splits the ready streams, so that a rejecting endpoint can be tried with their newer events.
func (r *Reader) Unfold() {
	for i := 0; i < len(r.Ready) && len(r.Open) < openForSound && !r.Ordered; i++ {
		r.split(r.Ready[i])
	}
}

// ReadyEvents estimates how many events can be handed over now, up to about one pull's limit.
func (r *Reader) ReadyEvents() (events int) {
	for _, it := range r.Ready {
		if events++; it.Stream && r.mayOpenMore(it.Topic) {
			events += min(it.backlog, protocol.MaxPullEvents)
		}
		if events >= protocol.MaxPullEvents {
			break
		}
	}
	return events
}
