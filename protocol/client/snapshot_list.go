package client

import (
	"hash/maphash"

	"github.com/pushd/pushd/protocol"
)

// listedTopics compares the events that a backup reads with the topic list, which arrives meanwhile. It tells when the
// backup is complete although publishing goes on; clocks could not, as they differ.
//
// There may be millions of topics, so each takes two words: a randomly seeded hash of its name and epoch, and a mark.
type listedTopics struct {
	seed     maphash.Seed
	marks    map[uint64]topicMark
	complete bool // the last page of the list has been added

	events      uint64 // retained by the listed topics
	unread      int    // marks with markUnread
	unsavedEnds int    // marks with markUnsavedEnd

	missed map[uint64]bool     // keys of the topics whose listed events expired unread, and of which no later one is saved
	runs   map[uint64]savedRun // by key, of the topics that have had a gap
}

// savedRun is the events that a restore keeps of a topic with gaps: those after the last gap that an event follows.
type savedRun struct {
	gapEnd uint64 // the last offset of the last gap
	events uint64
}

// topicMark has two flags and an offset: the topic's last listed one, or a higher one that was read before the list
// was complete.
type topicMark uint64

const (
	markUnread     topicMark = 1 << 63 // the read has not passed the offset
	markUnsavedEnd topicMark = 1 << 62 // the offset is that of an end event, which has not been saved
)

func (m topicMark) offset() uint64 { return uint64(m &^ (markUnread | markUnsavedEnd)) }

func newListedTopics() *listedTopics {
	return &listedTopics{seed: maphash.MakeSeed(), marks: map[uint64]topicMark{}, missed: map[uint64]bool{}, runs: map[uint64]savedRun{}}
}

func (l *listedTopics) key(topic string, epoch uint64) uint64 {
	return maphash.Comparable(l.seed, struct {
		topic string
		epoch uint64
	}{topic, epoch})
}

// add notes an entry of the list.
func (l *listedTopics) add(t *protocol.TopicInfo) {
	l.events += t.Events
	key, mark := l.key(t.Topic, t.Epoch), topicMark(t.LastOffset)
	if t.Events == 0 && !t.Ended || l.marks[key].offset() >= t.LastOffset {
		return
	}
	if t.Events > 0 {
		mark |= markUnread
		l.unread++
	}
	if t.Ended {
		mark |= markUnsavedEnd
		l.unsavedEnds++
	}
	l.marks[key] = mark
}

// allRead reports whether the read has passed every listed event.
func (l *listedTopics) allRead() bool { return l.unread == 0 }

// passEvent notes a saved event, and reports whether it may have been stored after the list was complete.
func (l *listedTopics) passEvent(e *protocol.Event) (late bool) {
	key := l.key(e.Topic, e.Epoch)
	if run, cut := l.runs[key]; cut {
		l.runs[key] = savedRun{run.gapEnd, max(e.Offset, run.gapEnd) - run.gapEnd}
	}
	mark := l.marks[key]
	if e.Offset < mark.offset() {
		return false
	}
	delete(l.missed, key)
	if mark&markUnread != 0 {
		l.unread--
	}
	if mark&markUnsavedEnd != 0 {
		l.unsavedEnds--
	}
	if !l.complete {
		l.marks[key] = topicMark(e.Offset)
	} else if mark != 0 {
		l.marks[key] = topicMark(mark.offset())
	}
	return l.complete && e.Offset > mark.offset()
}

// beginRun notes a gap before the events of its page are passed.
func (l *listedTopics) beginRun(g *protocol.Gap) {
	key := l.key(g.Topic, g.Epoch)
	if run := l.runs[key]; g.To > run.gapEnd {
		l.runs[key] = savedRun{g.To, run.events}
	}
}

// hasCutTopics reports whether a restore would discard the saved beginning of some topic, or lack it.
func (l *listedTopics) hasCutTopics() bool {
	for _, run := range l.runs {
		if run.events > 0 {
			return true
		}
	}
	return false
}

// lacksMost reports whether a restore would have less than half of what a topic has now, because of a gap.
func (l *listedTopics) lacksMost(t *protocol.TopicInfo) bool {
	key := l.key(t.Topic, t.Epoch)
	saved := l.runs[key].events
	return t.Events > 0 && l.missed[key] || saved > 0 && 2*saved < t.Events
}

// passGap notes events that were gone before they could be saved.
func (l *listedTopics) passGap(g *protocol.Gap) {
	key := l.key(g.Topic, g.Epoch)
	if mark := l.marks[key]; mark&markUnread != 0 && g.To >= mark.offset() {
		l.marks[key] = mark &^ markUnread
		l.unread--
		l.missed[key] = true
	}
	if g.Reason == protocol.GapDeleted {
		delete(l.missed, key)
	}
}

// lacksEnd reports whether a topic was listed as ended, and its end event has not been saved.
func (l *listedTopics) lacksEnd(t *protocol.TopicInfo) bool {
	return l.marks[l.key(t.Topic, t.Epoch)]&markUnsavedEnd != 0
}
