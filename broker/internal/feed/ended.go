package feed

import (
	"slices"

	"github.com/pushd/pushd/broker/internal/segment"
)

// allEnded reports whether all topics of a query have ended within a result. ok is false if only a replica can tell.
//
// The feed does not know the state of a topic after it has skipped events, or if a catch-all serves the topic. A reader
// that has joined the feed learned that state from a replica, and it holds until another end arrives. f.mu is held.
func (f *Feed) allEnded(q *Query, r *Result) (ended, ok bool) {
	unknown := false
	for _, s := range q.Selectors {
		switch i := f.interests.All[s.String()]; {
		case s.Pattern():
			return false, true
		case i == nil || !i.known || !i.counted:
			unknown = true
		case !i.ended:
			return false, true
		}
	}
	if !unknown {
		return r.UpTo >= f.upTo, true
	}
	_, joined := f.readers[q.Reader]
	return q.Ended && len(r.Records) == 0, joined && !slices.ContainsFunc(r.Records, func(e *segment.Record) bool { return e.End })
}

// HasEnd reports whether the feed knows that a topic has ended. For a topic that only a pattern covers, it knows that
// while the end event is in its tail.
func (f *Feed) HasEnd(topic string) bool {
	f.mu.RLock()
	defer f.mu.RUnlock()
	if i := f.interests.All[topic]; i != nil && i.known && i.counted {
		return i.ended
	}
	last := f.tail.last(topic)
	return last != nil && last.End && f.followedSince(last)
}

// followedSince reports whether the feed has received all later records of a record's topic. f.mu is held.
func (f *Feed) followedSince(r *segment.Record) bool {
	for i := range f.interests.Matching(r.Topic) {
		if i.known && i.since <= r.Position {
			return true
		}
	}
	return false
}
