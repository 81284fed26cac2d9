package broker

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// If a partition is on other nodes, a reader asks one of them for the events that the feed does not have. Each cursor
// has at most one request under way. The other node answers at once, with the events that are there.

// fetch is a request to another node. The answer is written before done is closed.
type fetch struct {
	done   chan struct{}
	cancel context.CancelFunc
	answer remoteResult
	err    error
}

func (f *fetch) answered() bool {
	select {
	case <-f.done:
		return true
	default:
		return false
	}
}

// remoteQuery is a [readQuery] or a start, as it goes to another node.
type remoteQuery struct {
	partition uint16
	selectors []string
	start     byte   // a wire.StartKind; StartCursor means that position is set
	n         uint64 // the number of last events, or the time, of the start
	position  uint64
	upTo      uint64
	limit     uint64
	required  uint64   // the replica that answers should have reached this position
	seen      []uint64 // by selector: offset of the last event that the reader got
	limits    startLimits

	// Nodes before protocol 5 neither send nor read these fields.
	arrived uint64   // the time that a start of -N counts back from, in nanoseconds since 1970; 0: the end of the log
	exempt  []uint64 // indices of the selectors to which limits.last does not apply
	splits  uint8    // the generation of the subscriber's routing table; omitted if 0 and last
	owed    deferral // omitted if there is none
}

// remoteResult answers a [remoteQuery].
type remoteResult struct {
	readResult
	position uint64 // of the start
	seen     []uint64
	limits   startLimits
	skips    map[string]uint64 // only from nodes before protocol 5: by topic, the offset up to which -N skips events
	deleted  bool              // all topics of the query are deleted
	ended    bool              // all of them ended at or before upTo
}

// takeAnswer removes another node's answer from the cursor and returns it. If there is none, it returns nil and makes
// sure that a request is under way.
func (c *partitionCursor) takeAnswer() *fetch {
	f := c.fetch
	if f != nil && !f.answered() {
		return nil
	}
	if f == nil || f.err != nil { // try another replica
		c.ask()
		return nil
	}
	c.fetch = nil
	return f
}

// ask sends a request to another node. The answer wakes the reader.
func (c *partitionCursor) ask() {
	s := c.reader.Subscription // which may have another state when the answer comes
	ctx, cancel := context.WithCancel(s.broker.running)
	f := &fetch{done: make(chan struct{}), cancel: cancel}
	c.fetch = f
	q := c.remoteQuery()
	s.broker.spawn(func() {
		defer cancel()
		f.answer, f.err = s.broker.remoteReads.read(ctx, s.broker, q)
		if f.err != nil {
			Pause(ctx, remoteRetry)
		}
		close(f.done)
		s.Wake()
	})
}

// askUnlessFed returns the request that is under way. If there is none, it sends one, unless the feed has everything
// that the cursor requires.
func (c *partitionCursor) askUnlessFed() *fetch {
	if c.fetch == nil {
		f := feedOf(c)
		if f != nil && (c.beginAtFeed() || f.Reaches(c.feedQuery(), c.required())) {
			return nil
		}
		c.ask()
	}
	return c.fetch
}

func (c *partitionCursor) cancelFetch() {
	if c.fetch != nil {
		c.fetch.cancel()
		c.fetch = nil
	}
}

func (c *partitionCursor) remoteQuery() *remoteQuery {
	q := &remoteQuery{
		partition: c.partition, selectors: c.names(), start: byte(wire.StartCursor), position: c.position, upTo: c.next(),
		limit: protocol.MaxPageEvents, required: c.required(), limits: c.limits, splits: c.reader.splits, owed: c.owed(),
	}
	for _, i := range c.members {
		q.seen = append(q.seen, c.reader.seen[i])
	}
	if f := feedOf(c); f != nil {
		q.required = max(q.required, f.Since(c.feedQuery()))
	}
	if c.start != nil {
		q.start, q.n = byte(c.start.Kind), uint64(c.start.N)
		if c.start.Kind == wire.StartTime {
			q.n = uint64(c.start.Time.UnixNano())
		}
		if c.start.Kind == wire.StartLast && !c.start.Time.IsZero() {
			q.arrived = uint64(c.start.Time.UnixNano())
		}
	}
	if c.isLimited() {
		q.exempt = c.exemptMembers()
	}
	return q
}

// askReplicas sends a request to the leader, and to the next replica whenever one has failed or takes long: a node that
// is cut off looks like a slow one. It returns the first answer that can be decoded.
func askReplicas[T any](ctx context.Context, b *Broker, partition uint16, method uint8, request []byte, decode func([]byte) (T, error)) (answer T, err error) {
	type reply struct {
		answer T
		err    error
	}
	nodes := b.leaders.Replicas(partition)
	replies := make(chan reply, len(nodes))
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithTimeout(ctx, remoteTimeout)
	defer cancel()
	hedge := time.NewTicker(remoteHedge)
	defer hedge.Stop()
	err = protocol.NoLeader.Errorf("partition %d has no reachable replica", partition)
	for waits := 0; waits > 0 || len(nodes) > 0; {
		if len(nodes) > 0 {
			node := nodes[0]
			nodes = nodes[1:]
			waits++
			wg.Go(func() {
				var got reply
				text, err := b.askReplica(ctx, node, partition, method, request)
				if got.err = err; err == nil {
					got.answer, got.err = decode(text)
				}
				replies <- got
			})
		}
		select {
		case got := <-replies:
			if got.err == nil {
				return got.answer, nil
			}
			waits--
			err = got.err
		case <-hedge.C:
		}
	}
	return answer, err
}

// askReplica sends a request to one node. If that is the leader, it stops waiting once another node leads.
func (b *Broker) askReplica(ctx context.Context, node string, partition uint16, method uint8, request []byte) ([]byte, error) {
	if leader, known := b.Leader(partition); known && leader == node {
		var done context.CancelFunc
		ctx, done = b.leaders.WhileLeads(ctx, partition, node, false)
		defer done()
	}
	return b.options.Peers.Call(ctx, node, method, request)
}

// serveRead answers another node's request for events from the replica here.
func (b *Broker) serveRead(ctx context.Context, req []byte) ([]byte, error) {
	q, err := decodeRemoteQuery(req)
	if err != nil {
		return nil, protocol.BadRequest.Errorf("read: %v", err)
	}
	p := b.local(q.partition)
	if p == nil {
		return nil, errNoReplica(q.partition)
	}
	c, err := b.cursorOf(&q)
	if err != nil {
		return nil, err
	}
	p.awaitBriefly(ctx, max(q.required, q.limits.began))
	behind := !p.hasReached(q.required)
	if start := q.startPosition(); start.Kind != wire.StartCursor {
		if c.start = &start; behind || !agrees(c, p) {
			return nil, errNoReplica(q.partition)
		}
		c.beginAt(p.findStart(start, c.selectors))
	}
	if c.replica() == nil || !agrees(c, p) {
		return nil, errNoReplica(q.partition)
	}
	answer := remoteResult{position: c.position, seen: c.reader.seen, limits: c.limits}
	answer.readResult, err = p.read(c.query(int(q.limit), q.upTo))
	if errors.Is(err, errReplicaGone) || !agrees(c, p) {
		return nil, errNoReplica(q.partition)
	}
	if err != nil {
		b.startRepair(p, err)
		return nil, b.unreadable(q.partition, err)
	}
	answer.end = answer.end && (!behind || q.upTo != 0)
	answer.deleted, answer.ended = p.areDeleted(c.selectors), endedBy(p, c.selectors, answer.upTo)
	return answer.append(nil), nil
}

func (q *remoteQuery) startPosition() wire.Start {
	start := wire.Start{Kind: wire.StartKind(q.start), N: int(q.n)}
	if start.Kind == wire.StartTime {
		start.Time = time.Unix(0, int64(q.n))
	} else if q.arrived != 0 {
		start.Time = time.Unix(0, int64(q.arrived))
	}
	return start
}

// cursorOf returns a cursor, with a reader of its own, for the request of another node.
func (b *Broker) cursorOf(q *remoteQuery) (*partitionCursor, error) {
	selectors, err := protocol.ParseSelectors(q.selectors)
	if err != nil {
		return nil, err
	}
	if len(selectors) != len(q.selectors) || len(q.seen) != len(selectors) {
		return nil, protocol.BadRequest.Errorf("read: %d selectors, %d of them different, with %d offsets", len(q.selectors), len(selectors), len(q.seen))
	}
	r := newSubscription(b, selectors).state
	r.seen, r.splits = q.seen, q.splits
	for i, mark := range r.encoder.markOf {
		if !slices.Contains(q.exempt, uint64(i)) {
			r.limited.Add(mark)
		}
	}
	r.addCursor(partitionCursor{partition: q.partition, position: q.position, limits: q.limits}, indices(len(selectors)))
	r.cursors[0].owe(q.owed)
	return r.cursors[0], nil
}

// indices returns 0 to n-1.
func indices(n int) []int {
	list := make([]int, n)
	for i := range list {
		list[i] = i
	}
	return list
}

// Pause waits. It returns false if ctx has ended.
func Pause(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-t.C:
		return true
	}
}
