// Package lanes lets a node repeat a batch of publishes without ids, so that it is stored once.
//
// A lane carries one batch at a time, and numbers them. A replica therefore needs only each lane's last batch: it
// returns the same results for that number, and ignores a lower one, which a slow network or a frozen leader has delayed.
// Its memory follows the number of publishing nodes, not the rate of events.
package lanes

import (
	"encoding/binary"
	"math/rand/v2"

	"github.com/pushd/pushd/protocol/wire"
)

// Batch identifies consecutive proposals of a log entry.
type Batch struct {
	Lane, Number uint64
	Events       int
}

// Append encodes the batch.
func (b *Batch) Append(dst []byte) []byte {
	return wire.AppendUvarints(binary.LittleEndian.AppendUint64(dst, b.Lane), b.Number, uint64(b.Events))
}

// ReadBatch reads what [Batch.Append] has written. A batch has at most maxEvents events.
func ReadBatch(r *wire.BinaryReader, maxEvents int) Batch {
	return Batch{Lane: r.Fixed64(), Number: r.Uvarint(), Events: r.Count(maxEvents, 1)}
}

// Pool has the idle lanes from one node to one partition. It is not safe for concurrent use.
type Pool struct{ idle []*Batch }

// Begin returns the next batch of an idle lane, or the first of a new one.
func (p *Pool) Begin(events int) *Batch {
	last := len(p.idle) - 1
	if last < 0 {
		return &Batch{Lane: rand.Uint64(), Number: 1, Events: events}
	}
	b := p.idle[last]
	p.idle = p.idle[:last]
	b.Number, b.Events = b.Number+1, events
	return b
}

// End frees the lane of a batch that will not be repeated.
func (p *Pool) End(b *Batch) { p.idle = append(p.idle, b) }
