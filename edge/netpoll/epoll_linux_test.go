package netpoll

import (
	"net"
	"sync/atomic"
	"testing"
	"time"
)

func newTestEpoll(t *testing.T) Poller {
	t.Helper()
	p, err := NewEpoll()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.End)
	return p
}

func TestNoWakeIsLostWhileTheDeadlineChanges(t *testing.T) {
	p := newTestEpoll(t)
	var woken atomic.Int64
	turn := make(chan struct{}, 1)
	defer close(turn)
	go func() {
		for range turn {
			woken.Add(1)
			p.Wake()
		}
	}()
	for i := range int64(5000) {
		turn <- struct{}{}
		for until := time.Now().Add(20 * time.Second); woken.Load() == i; {
			if p.Wait(nil, until, true); !time.Now().Before(until) {
				t.Fatalf("wake-up %d was lost", i)
			}
		}
	}
}

func TestAWokenPollerReportsItsSocketsAndThenSleepsAgain(t *testing.T) {
	p := newTestEpoll(t)
	l, err := net.Listen("unix", t.TempDir()+"/s")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err := net.Dial("unix", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	server, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	fd, err := p.Add(Incoming{Conn: server}, 7)
	if err != nil {
		t.Fatal(err)
	}
	_ = client.Close()
	p.Wake()
	if got := p.Wait(nil, time.Time{}, true); len(got) != 1 || got[0].Key != 7 {
		t.Errorf("got the events %v, want one of socket 7", got)
	}
	p.Close(fd)
	until := time.Now().Add(time.Millisecond)
	if p.Wait(nil, until, true); time.Now().Before(until) {
		t.Error("Wait returned before its deadline, without a new Wake")
	}
}
