package broker

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker/internal/replica"
)

func TestABurstThatIsOverIsReadFromFileAndNotKeptInMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1)
		for range 100 {
			f.publish("a", string(make([]byte, 10_000)))
		}
		time.Sleep(replica.TailKeep + time.Second)
		p := f.logs[0].partition
		kept := p.Probe().Contents().TailBytes
		if kept > 2*replica.FlushBytes {
			t.Errorf("%d bytes are in memory, want only what is not yet on file, about %d at most", kept, replica.FlushBytes)
		}
		if got := f.read(f.subscribe("earliest", "a"), 1000); len(got) != 100 {
			t.Errorf("got %d events, want 100", len(got))
		}
		f.Close()
	})
}
