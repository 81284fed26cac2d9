package subscriber

import (
	"slices"

	"github.com/pushd/pushd/broker/internal/replica"
	"github.com/pushd/pushd/broker/internal/segment"
	"github.com/pushd/pushd/protocol"
)

// reportDeletion adds a gap without offsets for a deleted topic; see [Options].Deletions. It leaves out deletions
// that precede the subscription, and those that the page reports as lost events.
func (c *partitionCursor) reportDeletion(topic string, epoch, position uint64, b *page) {
	if !c.reader.options.has(wantsDeletions) || c.wasLostBefore(&replica.Gap{Topic: topic, Until: position}) {
		return
	}
	if !slices.ContainsFunc(b.Items, func(i Item) bool { return i.Gap != nil && i.Gap.Topic == topic && i.Gap.Reason == protocol.GapDeleted }) {
		b.events-- // bounds the page
		b.Items = append(b.Items, Item{Gap: &protocol.Gap{Topic: topic, Epoch: epoch, Reason: protocol.GapDeleted}, Cursor: c.reader.cursorText()})
	}
}

// reportRecreation reports the deletion of a named topic that was created again before the subscriber read on. Reads skip
// the record of such a deletion, but the offsets restart. selector is the topic's index.
//
// Between two lost quorums that proves no deletion: the cursor may hold the offset of an event that the first one erased.
func (c *partitionCursor) reportRecreation(selector int, e *segment.Record, b *page) {
	r := c.reader
	if !r.options.has(wantsDeletions) || e.Offset != 1 || r.seen[selector] == 0 || replica.IsBetweenLostQuorums(e) {
		return
	}
	room := b.events
	c.position, r.seen[selector] = e.Position-1, 0
	c.reportDeletion(e.Topic, 0, c.position, b)
	c.position, b.events = e.Position, room
}
