package broker

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker/internal/replica"
)

func TestIdleReplicasShrinkToTheirShareAndABusyOneKeepsAFullTail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const partitions, eventBytes = 12, replica.FlushBytes
		const limit = 16 * eventBytes
		f := newFixtureWith(t, Options{TailBytes: limit}, partitions)
		defer f.Close()
		partitionOf := f.catalog.Load().PartitionOf
		loads := []struct {
			topic  string
			events int
			want   int64
		}{{"idle", 16, 3 * limit / partitions}, {"busy", 64, limit}}
		for _, l := range loads {
			for n := range l.events {
				f.publish(l.topic, fmt.Sprintf("%*d", eventBytes, n))
			}
		}
		time.Sleep(time.Second)
		for _, l := range loads {
			if got := f.replica(partitionOf(l.topic)).Probe().Contents().TailBytes; got > l.want || got < l.want-eventBytes {
				t.Errorf("%s: got %d bytes in memory, want just under %d", l.topic, got, l.want)
			}
			if got, _ := drain(t, f.subscribe("earliest", l.topic), 1000); len(got) != l.events {
				t.Errorf("%s: got %d events, want %d", l.topic, len(got), l.events)
			}
		}
	})
}
