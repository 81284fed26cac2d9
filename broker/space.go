package broker

import (
	"time"

	"github.com/pushd/pushd/broker/internal/replica"
	"github.com/pushd/pushd/broker/internal/space"
)

// measureRest is how many times as long as it took a measurement of backlogs is used.
const measureRest = 20

// QuorumDiskLog is a [DiskLog] that knows the disks of the other replicas. With any other, the local disk stands for all.
type QuorumDiskLog interface {
	DiskLog
	// QuorumSpace is Space for the fullest disk of the quorum that has the most room. It does not block.
	QuorumSpace() (free, minimum int64)
}

// noteSpace updates the free space on which a partition's backlogs depend.
func noteSpace(p *replica.Replica, log Log) {
	if !p.Policies().Holds() {
		return
	}
	switch log := log.(type) {
	case QuorumDiskLog:
		p.NoteSpace(log.QuorumSpace())
	case DiskLog:
		p.NoteSpace(log.Space())
	}
}

// measureBacklogs finds out in the background who holds a partition's space, if this node leads and space is not ample.
func (b *Broker) measureBacklogs(p *replica.Replica) {
	here := b.batcherOf(p.ID())
	if here == nil || p.Space().Level == space.Ample {
		p.NoteHeld(nil)
		return
	}
	if here.measuring.CompareAndSwap(false, true) {
		b.spawn(func() {
			defer here.measuring.Store(false)
			began := time.Now()
			p.NoteHeld(p.MeasureHeld(b.running))
			Pause(b.running, max(2*trimPeriod, measureRest*time.Since(began)))
		})
	}
}
