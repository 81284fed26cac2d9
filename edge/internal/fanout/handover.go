package fanout

import (
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/protocol/wire"
)

// A cursor cannot bring back ephemeral events. So when a subscription changes readers, the
// new reader is opened while the previous one is still open, and inherits them.

// resumeAt returns the start that continues after a cursor.
func (s *Subscription) resumeAt(cursor string) Start {
	at, _ := wire.ParseStart(cursor, time.Now()) // without a position, the cursor is a start such as -2, which was valid before
	return Start{At: at, Default: wire.StartLatest, OnlyNew: s.Sink.OnlyNew()}
}

// successor opens the reader that follows previous. unsent were pulled from previous. If it
// returns nil, reopen tries again later and reports the error.
func (s *Subscription) successor(previous Reader, unsent []broker.Item, read Read, cursor string) Reader {
	from := subscriptionOf(previous)
	if from == nil {
		return nil
	}
	r, err := s.Sink.Fanout().source.Open(read, s.resumeAt(cursor), true)
	if err != nil {
		return nil
	}
	subscriptionOf(r).InheritLive(from, unsent)
	return r
}

// subscriptionOf returns the broker's subscription behind a reader, nil if there is none.
func subscriptionOf(r Reader) *broker.Subscription {
	if wrapper, ok := r.(interface{ Unwrap() Reader }); ok {
		r = wrapper.Unwrap()
	}
	s, _ := r.(*broker.Subscription)
	return s
}

// isRecent is [broker.Subscription.Recent], which also keeps the node recent while a poll waits.
func isRecent(r Reader) bool {
	s := subscriptionOf(r)
	return s == nil || s.Recent()
}

// hasEphemeral reports whether ephemeral events wait in a reader.
func hasEphemeral(r Reader) bool {
	s := subscriptionOf(r)
	return s != nil && s.HasLive()
}

// Restart continues with another read at a cursor.
func (s *Subscription) Restart(read Read, cursor string) {
	var (
		previous Reader
		unsent   []broker.Item
		job      *loan
	)
	if r := s.shared; r != nil {
		previous, unsent, job = r.reader, r.ephemeralFrom(s.seq), r.loan
	} else {
		g := s.own.ensureCatchUp()
		previous, unsent, job = s.own.reader, g.items, g.loan
	}
	next := s.successor(previous, unsent, read, cursor)
	s.Close()
	s.useOwnReader(next, read, &catchUp{cursor: cursor})
	if job != nil {
		job.addHeir(s.own, unsent)
	}
	s.own.queue()
}

// detach removes a subscription, which may come back for chunk seq.
func (r *sharedReader) detach(s *Subscription, seq uint64) {
	r.stalled++
	r.handOver(s, &catchUp{cursor: r.cursorAt(seq), shared: r, seq: seq}, r.ephemeralFrom(seq))
}

// handOver moves a subscription to its own reader.
func (r *sharedReader) handOver(s *Subscription, g *catchUp, unsent []broker.Item) {
	s.useOwnReader(s.successor(r.reader, unsent, r.read, g.cursor), r.read, g)
	r.remove(s)
}

// rejoin returns a stalled subscription to its shared reader, if that still has the next chunk.
// It writes immediately: by the reader's next turn, another subscription may have filled the socket.
func (o *ownReader) rejoin() bool {
	g := o.catchUp
	if g == nil || g.shared == nil {
		return false
	}
	if r := g.shared; !r.ended && g.seq >= r.firstSeq {
		s := o.sub
		r.add(s, g.seq)
		if r.reader != nil { // a visit may need it for a handover
			r.visitWithinBudget(s, s.Sink.Conn())
		}
		return true
	}
	g.leaveShared()
	return false
}

// ephemeralFrom returns the ephemeral events in the chunks from number seq on.
func (r *sharedReader) ephemeralFrom(seq uint64) (list []broker.Item) {
	for _, k := range r.chunksFrom(seq) {
		list = ephemeral(list, k.Items)
	}
	return list
}

// ephemeral appends the items that cannot be read from the log again.
func ephemeral(dst, items []broker.Item) []broker.Item {
	for _, item := range items {
		if item.Cursor == "" {
			dst = append(dst, item)
		}
	}
	return dst
}
