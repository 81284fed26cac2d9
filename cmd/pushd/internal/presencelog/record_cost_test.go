package presencelog

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker/brokertest"
)

const largeRoom = 5000

func TestALargeRoomTakesFewLogEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPartition(t, 0)
		p.check(p.newWriter().update(t.Context(), crowd(largeRoom), true, true))
		if events := len(p.events()); events != 1+largeRoom || p.entries > 12 {
			t.Errorf("got %d events in %d entries, want %d in at most 12", events, p.entries, 1+largeRoom)
		}
	})
}

// More entries would delay the record, so that it misses short visits. A producer would evict one of the applications'.
func TestTheChangesOfOneLookTakeOneEntryAndNoProducer(t *testing.T) {
	for _, members := range []int{1, 10, 100} {
		synctest.Test(t, func(t *testing.T) {
			p := newPartition(t, 0)
			p.check(p.newWriter().update(t.Context(), crowd(members), true, true))
			events, err := brokertest.Proposals(p.lastEntry)
			p.check(err)
			if len(events) != 1+members || events[0].Producer != nil {
				t.Errorf("%d members: got an entry of %d events with the producer %v, want all and none", members, len(events), events[0].Producer)
			}
		})
	}
}

// BenchmarkRecord measures the joins and leaves of a room whose members come and go together.
func BenchmarkRecord(b *testing.B) {
	for _, commitTime := range []time.Duration{0, 5 * time.Millisecond} {
		for _, members := range []int{1, largeRoom} {
			b.Run(fmt.Sprintf("commit=%v/members=%d", commitTime, members), func(b *testing.B) {
				p, there := newPartition(b, commitTime), crowd(members)
				r := p.newWriter()
				b.ReportAllocs()
				for b.Loop() {
					p.check(r.update(b.Context(), there, true, true))
					p.check(r.update(b.Context(), nil, true, true))
				}
			})
		}
	}
}
