package broker

import (
	"fmt"
	"testing"
	"time"

	"github.com/pushd/pushd/broker/internal/scheduled"
	"github.com/pushd/pushd/protocol"
)

func TestOneSenderDoesNotStopEveryonesTimers(t *testing.T) {
	f := newFixture(t, 1)
	schedule := func(sender, key string, bytes int) bool {
		p := delayed("a", key, "")
		p.Event.Sender, p.Event.Data, p.Schedule.Delay = sender, make([]byte, bytes), new(time.Hour)
		_, err := f.try(p)
		if err != nil && protocol.CodeOf(err) != protocol.ScheduleFull {
			t.Fatal(err)
		}
		return err == nil
	}
	schedule("game", "turn", 9)
	for held := 1; schedule("flood", "", 1<<20); held++ {
		if warnings := f.Broker.Scheduler().Warnings(); len(warnings) > 0 != (held >= 48) {
			t.Errorf("with %d MiB: got %q, want a warning from three quarters", held, warnings)
		}
	}
	p := f.logs[0].partition
	f.check(p.Restore(snapOf(t, p), ""))
	if schedule("flood", "", 1) || !schedule("game", "turn", 10) || !schedule("", "", 10) {
		t.Error("want that only the sender that holds much is refused")
	}
	const size = 100_000
	held := 0
	for schedule("second flood", "", size) {
		held++
	}
	if want := scheduled.ShareBytes / size; held != want {
		t.Errorf("one sender got %d events into the reserve, want %d", held, want)
	}
	for i := 0; i < 1000 && schedule(fmt.Sprint("user", i), "", size); i++ {
	}
	if over := f.Broker.Scheduler().Stats()[0].Bytes - scheduled.MaxBytes - scheduled.ReserveBytes; over < 0 || over > 2*size {
		t.Errorf("many senders stopped %d bytes after the end of the reserve, want at most one event", over)
	}
}
