package fanout

import (
	"sync/atomic"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/edge/encoding"
	"github.com/pushd/pushd/edge/internal/loop"
	"github.com/pushd/pushd/edge/internal/users"
)

// tally counts one turn's deliveries in one encoding, so that loops do not contend for total.
type tally struct {
	name  string
	count uint64
	total *atomic.Uint64
}

// delivered counts items that were written to a connection, in an encoding.
func (f *Fanout) delivered(c *loop.Conn, name string, items []broker.Item) {
	f.tally(name, len(items))
	f.CountSent(c, items)
}

// deliveredChunk is delivered for a whole chunk. It looks at the items only if there is a gap among them.
func (f *Fanout) deliveredChunk(c *loop.Conn, name string, k *encoding.Chunk) {
	if k.HasGap {
		f.delivered(c, name, k.Items)
		return
	}
	f.tally(name, len(k.Items))
	c.CountEvents(users.Counts{Sent: uint32(len(k.Items))})
}

// CountSent counts items for the user of a connection, and their gaps by reason.
func (f *Fanout) CountSent(c *loop.Conn, items []broker.Item) {
	var n users.Counts
	for i := range items {
		if gap := items[i].Gap; gap != nil {
			n.Gaps++
			f.metrics.Gaps.With(string(gap.Reason)).Add(1)
		} else {
			n.Sent++
		}
	}
	if len(items) > 0 {
		c.CountEvents(n)
	}
}

func (f *Fanout) tally(name string, count int) {
	for i := range f.tallies {
		if t := &f.tallies[i]; t.name == name {
			t.count += uint64(count)
			return
		}
	}
	f.tallies = append(f.tallies, tally{name, uint64(count), f.metrics.Delivered.With(name)})
}
