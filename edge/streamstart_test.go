package edge

import (
	"bufio"
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/edge/auth"
	"github.com/pushd/pushd/edge/internal/edgetest"
	"github.com/pushd/pushd/edge/internal/sse"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// wantRefusal reads a stream that has only a temporary error, and returns the position with which
// to reconnect.
func (s *stream) wantRefusal(code protocol.Code) (cursor string) {
	s.t.Helper()
	first := s.block()
	lines := strings.Split(first, "\n")
	if len(lines) != 5 || !strings.HasPrefix(lines[0], "retry: ") || !strings.HasPrefix(lines[1], "id: ") || lines[2] != "event: pushd.position" {
		s.t.Fatalf("got %q, want retry:, id: and pushd.position", first)
	}
	if got := s.block(); !strings.HasPrefix(got, "event: pushd.error\ndata: {") || !strings.Contains(got, `"code":"`+string(code)+`"`) {
		s.t.Errorf("got %q, want pushd.error with %s", got, code)
	}
	s.wantEnd()
	return strings.TrimPrefix(lines[1], "id: ")
}

func TestAStreamThatIsRefusedForNowIsToldWhenToComeBackAndWhere(t *testing.T) {
	s := newSite(t, func(o *Options) { o.Limits.Readers = 1 })
	one := s.stream("/v1/events?topic=a")
	one.first()
	at := s.stream("/v1/events?topic=a").wantRefusal(protocol.TooManyReaders)
	s.publishText("a", "missed")
	one.stop()
	<-s.closed
	st := s.stream("/v1/events?topic=a", "Last-Event-ID", at)
	st.first()
	if got := st.block(); !strings.HasSuffix(got, "data: missed\n") {
		t.Errorf("got %q, want the event that came meanwhile", got)
	}
	s.startDrain()
	if got := s.stream("/v1/events?topic=a", "Last-Event-ID", at).wantRefusal(protocol.ShuttingDown); got != at {
		t.Errorf("got position %q, want the reader's own, %q", got, at)
	}
	if got := s.stream("/v1/events?topic=a&after=-2").wantRefusal(protocol.ShuttingDown); got != "-2" {
		t.Errorf("got position %q, want the start that was asked for", got)
	}
}

func TestAStreamBeyondTheConnectionLimitIsToldSo(t *testing.T) {
	s := newSite(t, func(o *Options) { o.Limits.Connections = 1 })
	s.stream("/v1/events?topic=a").first()
	s.stream("/v1/events?topic=a").wantRefusal(protocol.TooManyConnections)
}

// joining is a broker that has not joined its cluster yet.
type joining struct{ Broker }

func (joining) StartCursor(_ []protocol.Selector, start wire.Start) string {
	if start.Kind == wire.StartTime {
		return "@" + start.Time.Format(time.RFC3339Nano)
	}
	return ""
}
func (joining) CursorSalt() (wire.Salt, bool) { return wire.Salt{}, false }

// lateReader is a reader that gets its position only after a while.
type lateReader struct {
	silent
	joined, begun time.Time
	starts        []wire.Start
}

func (r *lateReader) Begun() bool { return !time.Now().Before(r.begun) }

func (r *lateReader) Pull(int) (broker.Batch, error) {
	return broker.Batch{UpToDate: r.Begun(), Cursor: r.Cursor()}, nil
}

func (r *lateReader) subscribe(_ []protocol.Selector, start wire.Start, _ broker.SubscribeOptions) (reader, error) {
	if time.Now().Before(r.joined) {
		return nil, protocol.NoLeader.Errorf("not joined yet")
	}
	r.starts = append(r.starts, start)
	return r, nil
}

func openLate(t *testing.T, b Broker, r *lateReader) *stream {
	return openLateWith(t, Options{Broker: b}, r)
}

func openLateWith(t *testing.T, o Options, r *lateReader, headers ...string) *stream {
	here := pipeInto(t, newServer(o, r.subscribe))
	return (&raw{t, here, bufio.NewReader(here)}).stream("/v1/events?topic=a", headers...)
}

func TestAStreamBeginsWhenItsNodeHasJoined(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		r := &lateReader{joined: began.Add(3 * time.Second)}
		r.move("C1")
		st := openLate(t, joining{}, r)
		if d := time.Since(began); d > 0 {
			t.Errorf("the stream opened after %v, want at once", d)
		}
		if got, d := st.first(), time.Since(began); got != "C1" || d < 3*time.Second || d > 4*time.Second {
			t.Errorf("got %q after %v, want the position within a second of joining", got, d)
		}
		if start := r.starts[0]; start.Kind != wire.StartTime || !start.Time.Equal(began) {
			t.Errorf("got start %+v, want the time of arrival: events may have come since, at other nodes", start)
		}
	})
}

// unsteadyClock knows the cluster's time only at some calls.
type unsteadyClock struct {
	unknownAt uint64 // a bit for each call
	calls     atomic.Uint64
}

func (c *unsteadyClock) ClusterTime() (time.Time, error) {
	if call := c.calls.Add(1) - 1; c.unknownAt>>call&1 == 1 {
		return time.Time{}, protocol.NoLeader.Errorf("the time is unknown")
	}
	return time.Now(), nil
}

func TestAStreamStartsAtItsArrivalWheneverItsNodeLearnsTheTime(t *testing.T) {
	for unknownAt := uint64(1); unknownAt < 1<<5; unknownAt += 2 { // always unknown at the arrival
		synctest.Test(t, func(t *testing.T) {
			began, r := time.Now(), &lateReader{}
			r.move("C1")
			openLateWith(t, Options{Broker: joining{}, Clock: (&unsteadyClock{unknownAt: unknownAt}).ClusterTime}, r).first()
			if start := r.starts[0]; start.Kind != wire.StartTime || !start.Time.Equal(began) {
				t.Errorf("unknown at calls %b: got start %+v, want the time of arrival", unknownAt, start)
			}
		})
	}
}

func TestAStreamThatTimesOutGetsNoCursorAfterItsArrival(t *testing.T) {
	for calls := 1; calls < 64; calls++ {
		synctest.Test(t, func(t *testing.T) {
			arrival := "id: @" + time.Now().Format(time.RFC3339Nano) + "\n"
			r := &lateReader{joined: time.Now().Add(time.Hour)}
			got := openLateWith(t, Options{Broker: joining{}, Clock: (&unsteadyClock{unknownAt: 1<<calls - 1}).ClusterTime}, r).block()
			if !strings.HasPrefix(got, "retry: ") || strings.Contains(got, "id: ") && !strings.Contains(got, arrival) {
				t.Errorf("unknown for %d calls: got %q, want a refusal with %q or no id", calls, got, arrival)
			}
		})
	}
}

// lateSigner is a broker that joins its cluster between two of a stream's calls. Its cursors are names for their starts.
type lateSigner struct {
	joining
	unsigned atomic.Int64 // calls until it has joined
}

func (b *lateSigner) CursorSalt() (wire.Salt, bool) { return wire.Salt{}, b.unsigned.Add(-1) < 0 }

func (b *lateSigner) StartCursor(_ []protocol.Selector, start wire.Start) string {
	switch _, joined := b.CursorSalt(); {
	case start.Kind == wire.StartLatest && joined:
		return "now"
	case start.Kind == wire.StartLatest:
		return ""
	case joined:
		return "arrival"
	}
	return "unsigned"
}

func TestAListenerThatTimesOutAsItsNodeJoinsGetsItsArrivalOrNoCursor(t *testing.T) {
	for calls := range int64(64) {
		synctest.Test(t, func(t *testing.T) {
			b, r := &lateSigner{}, &lateReader{joined: time.Now().Add(time.Hour)}
			b.unsigned.Store(calls)
			o := Options{Broker: b, Auth: openTestAuth(t, auth.Options{}, testSecret, "")}
			listener := bearer(token(t, ann(map[string][]string{"a": {"sub"}})))
			got := openLateWith(t, o, r, listener[0]+": "+listener[1]+"\r\n").block()
			if !strings.HasPrefix(got, "retry: ") || strings.Contains(got, "id: ") && !strings.Contains(got, "id: arrival\n") {
				t.Errorf("joined after %d calls: got %q, want a refusal with the arrival or no id", calls, got)
			}
		})
	}
}

func TestAnUnsubscribeKeepsAStartWithoutAPosition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &lateReader{begun: time.Now().Add(time.Hour)}
		r.move("-2")
		here := pipeInto(t, newServer(Options{Broker: joining{}}, r.subscribe))
		c := &raw{t, here, bufio.NewReader(here)}
		c.ask(upgradeTo("/v1/events"), 101)
		c.socket().send(`{"id":1,"subscribe":{"topics":["a","b"],"after":"-2"}}`, `{"id":2,"unsubscribe":{"topics":["b"]}}`)
		for range 2 {
			c.socket().push()
		}
		synctest.Wait()
		if last := r.starts[len(r.starts)-1]; len(r.starts) != 2 || last.Kind != wire.StartLast || last.N != 2 {
			t.Errorf("got starts %+v, want the last two events both times", r.starts)
		}
	})
}

// peersDown are nodes that can't be reached.
type peersDown struct{ broker.Peers }

func (peersDown) Call(context.Context, string, uint8, []byte) ([]byte, error) {
	return nil, broker.ErrOutcomeUnknown
}

func (peersDown) Stream(context.Context, string, uint8, []byte, func([]byte) error) error {
	return broker.ErrOutcomeUnknown
}

func TestAReaderOfNewEventsMayComeBackToANodeThatHasJustJoined(t *testing.T) {
	c := edgetest.NewCatalog(t)
	b := broker.New(broker.Options{Self: "self", Peers: peersDown{}, Catalog: c.View})
	t.Cleanup(b.Close)
	s := serve(t, newServer(Options{Broker: b, Auth: openTestAuth(t, auth.Options{}, testSecret, ""), noEpoll: noEpoll}, subscribeTo(b)))
	reader := bearer(token(t, ann(map[string][]string{"a": {"sub"}})))
	st := s.stream("/v1/events?topic=a", reader...)
	c.Create("other", 1) // which does not answer
	s.stream("/v1/events?topic=a", append(reader, "Last-Event-ID", st.first())...)
}

func TestAStreamWithoutALeaderEndsAfterTenSeconds(t *testing.T) {
	never := 24 * time.Hour
	for name, r := range map[string]*lateReader{
		"no catalog":                   {joined: time.Now().Add(never * 36500)},
		"a partition without a leader": {begun: time.Now().Add(never * 36500)},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				r.move("C1")
				if id := openLate(t, joining{}, r).wantRefusal(protocol.NoLeader); id == "" {
					t.Error("the first block has no id")
				}
				if d := time.Since(began); d < sse.StartTimeout || d > sse.StartTimeout+time.Second {
					t.Errorf("the stream ended after %v, want %v", d, sse.StartTimeout)
				}
			})
		})
	}
}
