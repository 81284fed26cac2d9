package edge

import (
	"context"
	"testing"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// onDisk is a reader whose reads block until the test releases them.
type onDisk struct {
	silent
	begun, read chan struct{}
}

func (*onDisk) Cached() bool { return false }

func (r *onDisk) Pull(limit int) (broker.Batch, error) {
	r.begun <- struct{}{}
	<-r.read
	return r.silent.Pull(limit)
}

func (r *onDisk) Poll(_ context.Context, limit int) (broker.Batch, error) { return r.Pull(limit) }

func TestReadsFromDiskDoNotHoldUpALoop(t *testing.T) {
	const slow = 5
	r := &onDisk{begun: make(chan struct{}, slow), read: make(chan struct{})}
	r.move("C")
	quick := &silent{}
	quick.move("Q")
	s := serve(t, newServer(Options{loops: 1, noEpoll: noEpoll}, func(list []protocol.Selector, _ wire.Start, _ broker.SubscribeOptions) (reader, error) {
		if list[0].String() == "old" {
			return r, nil
		}
		return quick, nil
	}))
	answers := make(chan answer, slow)
	for range slow {
		go func() { answers <- s.get("/v1/events?topic=old") }()
	}
	<-r.begun
	if p := s.get("/v1/events?topic=new").page(); p.Cursor != "Q" {
		t.Errorf("got %+v, want the answer from memory while others read", p)
	}
	if n := len(r.begun); n > 3 {
		t.Errorf("%d reads began while another one was under way, want at most 3", n)
	}
	close(r.read)
	for range slow {
		if p := (<-answers).page(); p.Cursor != "C" {
			t.Errorf("got %+v, want each reader's answer in its turn", p)
		}
	}
}

// skipping is a reader whose part of the log has only events of other topics, without end.
type skipping struct {
	silent
	begun chan struct{}
}

func (*skipping) Cached() bool    { return false }
func (*skipping) Arm(func()) bool { return false }

func (r *skipping) Poll(context.Context, int) (broker.Batch, error) {
	select {
	case r.begun <- struct{}{}:
	default:
	}
	return broker.Batch{}, nil
}

func TestAPollThatSkipsMillionsOfEventsTakesTurnsWithOthers(t *testing.T) {
	long, short := &skipping{begun: make(chan struct{}, 1)}, &onDisk{begun: make(chan struct{}, 1), read: make(chan struct{})}
	short.move("C")
	close(short.read)
	s := serve(t, newServer(Options{noEpoll: noEpoll}, func(list []protocol.Selector, _ wire.Start, _ broker.SubscribeOptions) (reader, error) {
		if list[0].String() == "long" {
			return long, nil
		}
		return short, nil
	}))
	s.raw().write(getAt("/v1/events?topic=long"))
	<-long.begun
	if p := s.get("/v1/events?topic=short").page(); p.Cursor != "C" {
		t.Errorf("got %+v, want the answer while the other poll goes on", p)
	}
}
