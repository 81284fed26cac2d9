package fanout

import (
	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/protocol"
)

// catchUp is the state of a subscription that has not sent all events of the log.
type catchUp struct {
	selectors   []protocol.Selector
	filter      *protocol.Filter
	shared      *sharedReader // the subscription has left it, and may join it again
	loan        *loan         // the disk job that the subscription waits for
	seq         uint64        // of shared's chunk to send next
	items       []broker.Item // read, and not sent yet
	cursor      string        // after the last event that was sent
	after       string        // after items
	upToDate    bool          // the last pull has read the last event
	topicsEnded bool          // and no more will follow
	wasUpToDate bool          // it was up to date before items
	dropped     bool          // items were dropped to save memory, and are not read again yet
	held        int           // bytes of items that are charged to the loop's budget
}

// pulled stores what a reader has read.
func (g *catchUp) pulled(b broker.Batch) {
	g.items, g.after, g.upToDate, g.topicsEnded = b.Items, b.Cursor, b.UpToDate, b.Ended
	g.dropped = false
	if len(g.items) == 0 {
		g.cursor = g.after
	}
}

// written removes events that were sent, and returns the last cursor that the client
// has got.
func (g *catchUp) written(count int) (told string) {
	for i := range count {
		if at := g.items[i].Cursor; at != "" {
			g.cursor = at
		}
	}
	told = g.cursor
	clear(g.items[:count])
	if g.items = g.items[count:]; len(g.items) == 0 {
		g.cursor = g.after
	}
	return told
}

// leaveShared tells the shared reader to keep no more chunks for the subscription.
func (g *catchUp) leaveShared() {
	if r := g.shared; r != nil {
		g.shared = nil
		r.stalled--
		r.endUnused()
	}
}
