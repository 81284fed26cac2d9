package raftstore

import (
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestATimeoutClosesTheConnectionsOfAFailedPath(t *testing.T) {
	const early, late = 10 * time.Millisecond, 900 * time.Millisecond
	for name, c := range map[string]struct {
		call                  purpose
		controlRead, dataRead time.Duration // the last frames, from the start of the call
		controlOpen, dataOpen bool
	}{
		"both are silent":                {purposeControl, 0, 0, false, false},
		"a frame was in flight":          {purposeControl, 0, early, false, false},
		"appends are still acknowledged": {purposeControl, 0, late, false, true},
		"only this call has no response": {purposeControl, late, early, true, true},
		"an append waits for a disk":     {purposeData, early, 0, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := &mux{links: map[linkKey]*link{}}
				connect := func(p purpose, lastRead time.Duration) *link {
					conn, _ := net.Pipe()
					l := m.link("peer", p)
					l.session = &session{outbox: newOutbox(conn), calls: map[uint64]answerFunc{}}
					time.AfterFunc(lastRead, l.session.read.note)
					return l
				}
				control, data := connect(purposeControl, c.controlRead), connect(purposeData, c.dataRead)
				_, err := m.link("peer", c.call).roundTrip(t.Context(), time.Second, func(dst []byte, _ uint64) []byte { return dst })
				if !errors.Is(err, errNoAnswer) {
					t.Fatalf("got %v, want a timeout", err)
				}
				if got, want := [2]bool{control.connected() != nil, data.connected() != nil}, [2]bool{c.controlOpen, c.dataOpen}; got != want {
					t.Errorf("control and data connections open: got %v, want %v", got, want)
				}
			})
		})
	}
}
