package feed

import (
	"slices"
	"strings"
	"time"

	"github.com/pushd/pushd/broker/internal/segment"
	"github.com/pushd/pushd/broker/internal/tails"
)

// tail holds the records that a feed has copied, in the order of the log. Positions are missing in between: only events
// with a reader on this node are copied.
type tail struct {
	list   []copied
	base   uint64            // the number of list[0]; records are numbered from 0
	newest map[string]uint64 // by topic: the number of its newest record, plus one
	bytes  int64
}

// copied is one record, and how to find the one before it.
type copied struct {
	record *segment.Record
	size   int64
	stamp  tails.Stamp
	came   time.Time
	before uint64 // the number of the topic's record before it, plus one; 0: there is none
}

// push adds the newest record.
func (t *tail) push(r *segment.Record, size int64, stamp tails.Stamp, now time.Time) {
	if t.newest == nil {
		t.newest = map[string]uint64{}
	}
	before, known := t.newest[r.Topic]
	t.list = append(t.list, copied{r, size, stamp, now, before})
	t.bytes += size
	topic := r.Topic
	if !known {
		topic = strings.Clone(topic) // the record's topic is a part of the whole frame
	}
	t.newest[topic] = t.base + uint64(len(t.list))
}

// last returns a topic's newest record, nil if there is none.
func (t *tail) last(topic string) *segment.Record {
	if n := t.newest[topic]; n > t.base {
		return t.list[n-1-t.base].record
	}
	return nil
}

// oldest returns the oldest record if it has to be dropped: it came before a time, or exceeds the allowance.
func (t *tail) oldest(allowed tails.Allowance, before time.Time) *segment.Record {
	if len(t.list) == 0 || allowed.Keeps(t.bytes, t.list[0].stamp) && !t.list[0].came.Before(before) {
		return nil
	}
	return t.list[0].record
}

// evict drops the oldest record.
func (t *tail) evict() {
	e := t.list[0]
	if t.base++; t.newest[e.record.Topic] == t.base {
		delete(t.newest, e.record.Topic)
	}
	t.bytes -= e.size
	t.list[0] = copied{}
	t.list = t.list[1:]
	if cap(t.list) > 4*len(t.list)+1024 {
		t.list = slices.Clone(t.list)
	}
}

// appendTopic appends a topic's records after a position.
func (t *tail) appendTopic(dst []*segment.Record, topic string, after uint64) []*segment.Record {
	n := len(dst)
	for at := t.newest[topic]; at > t.base; {
		e := &t.list[at-1-t.base]
		if e.record.Position <= after {
			break
		}
		dst, at = append(dst, e.record), e.before
	}
	slices.Reverse(dst[n:])
	return dst
}

// appendMatching appends at most limit records after a position whose topics are in a set.
func (t *tail) appendMatching(dst []*segment.Record, after uint64, limit int, topics Topics) []*segment.Record {
	i, _ := slices.BinarySearchFunc(t.list, after+1, func(e copied, at uint64) int {
		if e.record.Position < at {
			return -1
		}
		return 1
	})
	for ; i < len(t.list) && len(dst) < limit; i++ {
		if r := t.list[i].record; topics.Covers(r.Topic) {
			dst = append(dst, r)
		}
	}
	return dst
}
