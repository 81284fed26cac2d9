package simulation

import (
	"context"
	"net"
	"os"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol/client"
)

// simulateHolds plays a history with each set of holders.
func simulateHolds(t *testing.T, play func(*sim, *heldHistory)) {
	if testing.Short() {
		t.Skip("the histories cost seconds of CPU")
	}
	for name, patterns := range holderSets {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inSim(t, func(t *testing.T, s *sim) {
				s.found()
				o := client.Options{Dial: func(ctx context.Context, _, addr string) (net.Conn, error) { return s.net.Dial(ctx, witnessHost, addr) }}
				for i := range simFounders {
					o.Servers = append(o.Servers, "http://"+host(i)+":7340")
				}
				h := &heldHistory{T: t, restart: s.restartAhead}
				h.begin(o, patterns, func() (net.Listener, error) { return s.net.Listen(witnessEndpoint) })
				play(s, h)
			})
		})
	}
}

func (s *sim) restartAhead(ahead time.Duration, keepData bool) {
	s.crashAll()
	for i := 0; i < simFounders && !keepData; i++ {
		s.wrong(os.RemoveAll(s.dataOf(i)))
	}
	s.setClocks(ahead, ahead, ahead)
	s.found()
}

// simulateAbsences plays a history that begins with a backlog for each absence.
func simulateAbsences(t *testing.T, play func(*sim, *heldHistory, time.Duration)) {
	for _, d := range absences {
		t.Run(d.String(), func(t *testing.T) {
			simulateHolds(t, func(s *sim, h *heldHistory) {
				h.publish(heldEvents, heldTopics)
				play(s, h, d)
			})
		})
	}
}

func TestBacklogsSurviveLongOutages(t *testing.T) {
	simulateAbsences(t, func(s *sim, h *heldHistory, d time.Duration) {
		s.suspendAll(d)
		time.Sleep(20 * time.Second)
		s.wantTime(d, s.up()...)
		for kind, got := range h.wantFinished(d) {
			if d > ageLimits[kind] && got != heldEvents {
				h.Errorf("the %s has %d dead letters, want %d", kind, got, heldEvents)
			}
		}
	})
}

func TestBacklogsSurviveLongStops(t *testing.T) {
	simulateAbsences(t, func(s *sim, h *heldHistory, d time.Duration) {
		h.stopFor(d)
		s.wantTime(d, s.up()...)
		h.wantFinished(d)
	})
}

func TestBacklogsSurviveInOldBackups(t *testing.T) {
	simulateAbsences(t, func(_ *sim, h *heldHistory, d time.Duration) {
		h.restoreAfter(d)
		h.wantFinished(d)
	})
}

func TestBurstsSurviveASplitAStopAndARestore(t *testing.T) {
	simulateHolds(t, func(_ *sim, h *heldHistory) { h.playBurst() })
}
