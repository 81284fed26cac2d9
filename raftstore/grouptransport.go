package raftstore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pushd/pushd/raftstore/wal"
)

// groupTransport is the raft.Transport of one group. It uses the connections of the mux.
type groupTransport struct {
	group     uint16
	self      uint32 // incarnation of this replica
	mux       *mux
	log       *wal.GroupLog
	consumer  chan raft.RPC
	inbox     chan inbound
	answering chan inbound
	ctx       context.Context // ends with the group or the mux
	cancel    context.CancelFunc
	replica   *Group
	lead      replication

	challenges challengeBackoff
}

var errNoMajority = errors.New("this replica cannot reach a quorum")

// inbound is a request from another node.
type inbound struct {
	from    *outbox
	frame   peerFrame // its body is not kept
	command any
	answer  chan raft.RPCResponse

	admitted int64 // its part of [Group.admitted]
}

func newGroupTransport(g *Group, incarnation uint32) *groupTransport {
	p := &groupTransport{
		group: g.id, self: incarnation, mux: g.store.mux, log: g.log.GroupLog, replica: g,
		consumer:  make(chan raft.RPC),
		inbox:     make(chan inbound, maxGroupInbox),
		answering: make(chan inbound, maxGroupInbox),
	}
	p.ctx, p.cancel = context.WithCancel(p.mux.ctx)
	return p
}

// open begins to accept requests. Before, the group could not answer them.
func (p *groupTransport) open() bool {
	if !p.mux.spawn(p.feed) {
		return false
	}
	if !p.mux.spawn(p.reply) {
		p.cancel()
		return false
	}
	p.mux.register(p)
	return true
}

func (p *groupTransport) close() {
	p.mux.unregister(p)
	p.cancel()
}

func (p *groupTransport) id() string { return replicaID(p.mux.node, p.self) }

// to returns the node of a replica, and the route to the replica.
func (p *groupTransport) to(id string) (string, route) {
	node, incarnation := splitReplicaID(id)
	return node, route{p.group, p.self, incarnation}
}

// back returns the route of an answer.
func (p *groupTransport) back(f peerFrame) route { return route{p.group, p.self, f.from} }

// who asks a node for the id of its replica.
func (p *groupTransport) who(ctx context.Context, node string) (string, error) {
	f, err := p.mux.link(node, purposeControl).roundTrip(ctx, p.mux.silence, func(dst []byte, request uint64) []byte {
		return appendNumbers(dst, frameWho, route{p.group, p.self, 0}, request, 0)
	})
	if replaced, ok := errors.AsType[*replacedError](err); ok {
		return replicaID(node, replaced.incarnation), nil
	}
	if err == nil {
		err = fmt.Errorf("%w: response of type %d", errFrame, f.kind)
	}
	return "", err
}

// header returns the header of a message, which names the sending replica.
func header(id string) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte(id)}
}

func (p *groupTransport) Consumer() <-chan raft.RPC     { return p.consumer }
func (p *groupTransport) LocalAddr() raft.ServerAddress { return raft.ServerAddress(p.id()) }
func (p *groupTransport) EncodePeer(_ raft.ServerID, addr raft.ServerAddress) []byte {
	return []byte(addr)
}
func (p *groupTransport) DecodePeer(b []byte) raft.ServerAddress { return raft.ServerAddress(b) }

// SetHeartbeatHandler does nothing. The handler would change the state of hashicorp/raft outside its main loop, by
// which committed data can diverge (hashicorp/raft#695).
func (p *groupTransport) SetHeartbeatHandler(func(raft.RPC)) {}

func isHeartbeat(q *raft.AppendEntriesRequest) bool {
	return len(q.Entries) == 0 && q.PrevLogEntry == 0
}

// AppendEntries sends one append and waits for the answer. Heartbeats use the control connection.
func (p *groupTransport) AppendEntries(id raft.ServerID, _ raft.ServerAddress, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) error {
	if err := p.replica.mayLead(); err != nil {
		return err
	}
	p.replica.topUp(q)
	if err := p.withholdRemoval(string(id), q); err != nil {
		return err
	}
	node, to := p.to(string(id))
	way, timeout := purposeData, appendTimeout
	if isHeartbeat(q) {
		way, timeout = purposeControl, p.mux.silence
		p.mux.beats.wait(p.ctx)
		p.mux.link(node, way).beat.note()
	} else {
		p.awaitPeer(string(id), q.Term)
	}
	f, err := p.mux.link(node, way).roundTrip(p.ctx, timeout, func(dst []byte, request uint64) []byte {
		return p.appendAppend(dst, to, request, string(id), q)
	})
	if err != nil {
		p.markLost(func(other string) bool { return other == string(id) })
		return p.noteReplaced(string(id), err)
	}
	if err := parseAnswer(f, header(string(id)), a); err != nil {
		return err
	}
	p.answered(string(id), q, a)
	return p.ignoreFormer(string(id), q.Term, a.Term)
}

// appendAppend encodes an append. Its commit index is never higher than what is durable on this node: hashicorp/raft
// counts an entry of this replica as stored as soon as it is in memory.
func (p *groupTransport) appendAppend(dst []byte, to route, request uint64, id string, q *raft.AppendEntriesRequest) []byte {
	capped := *q
	capped.LeaderCommitIndex = p.log.Durable(q.LeaderCommitIndex)
	p.sent(id, &capped)
	return appendAppend(dst, to, request, &capped)
}

// RequestVote waits for a voter to store its vote.
func (p *groupTransport) RequestVote(id raft.ServerID, _ raft.ServerAddress, q *raft.RequestVoteRequest, a *raft.RequestVoteResponse) error {
	defer time.AfterFunc(promptVote, p.replica.extendElection).Stop()
	return p.ask(id, slowVote, a, func(dst []byte, to route, request uint64) []byte {
		return appendNumbers(dst, frameVote, to, request, flag(q.LeadershipTransfer, flagLeadershipTransfer), q.Term, q.LastLogIndex, q.LastLogTerm)
	})
}

// RequestPreVote asks a voter whether it would vote. A replica that stands aside asks too, since that tells its followers that
// it no longer leads, but it accepts no promise.
func (p *groupTransport) RequestPreVote(id raft.ServerID, _ raft.ServerAddress, q *raft.RequestPreVoteRequest, a *raft.RequestPreVoteResponse) error {
	err := p.small(id, a, func(dst []byte, to route, request uint64) []byte {
		return appendNumbers(dst, framePreVote, to, request, 0, q.Term, q.LastLogIndex, q.LastLogTerm)
	})
	a.Granted = a.Granted && !p.replica.standsAside()
	return err
}

func (p *groupTransport) TimeoutNow(id raft.ServerID, _ raft.ServerAddress, _ *raft.TimeoutNowRequest, a *raft.TimeoutNowResponse) error {
	return p.small(id, a, func(dst []byte, to route, request uint64) []byte {
		return appendNumbers(dst, frameTimeoutNow, to, request, 0)
	})
}

func (p *groupTransport) small(id raft.ServerID, response any, build func([]byte, route, uint64) []byte) error {
	return p.ask(id, p.mux.silence, response, build)
}

// ask sends a request over the control connection.
func (p *groupTransport) ask(id raft.ServerID, timeout time.Duration, response any, build func([]byte, route, uint64) []byte) error {
	node, to := p.to(string(id))
	f, err := p.mux.link(node, purposeControl).roundTrip(p.ctx, timeout, func(dst []byte, request uint64) []byte {
		return build(dst, to, request)
	})
	if err != nil {
		return p.noteReplaced(string(id), err)
	}
	return parseAnswer(f, header(string(id)), response)
}

// parseRequest decodes a request for hashicorp/raft.
func parseRequest(f peerFrame, h raft.RPCHeader) (any, error) {
	switch f.kind {
	case frameAppend:
		q := &raft.AppendEntriesRequest{RPCHeader: h}
		err := parseAppend(f.body, q)
		detachSmall(q.Entries)
		// hashicorp/raft would commit up to the follower's last entry. But entries after those of this append may come
		// from an older leader, and may not be on a majority.
		q.LeaderCommitIndex = min(q.LeaderCommitIndex, q.PrevLogEntry+uint64(len(q.Entries)))
		return q, err
	case frameVote:
		q := &raft.RequestVoteRequest{RPCHeader: h}
		flags, err := parseNumbers(f.body, &q.Term, &q.LastLogIndex, &q.LastLogTerm)
		q.LeadershipTransfer = flags&flagLeadershipTransfer != 0
		return q, err
	case framePreVote:
		q := &raft.RequestPreVoteRequest{RPCHeader: h}
		_, err := parseNumbers(f.body, &q.Term, &q.LastLogIndex, &q.LastLogTerm)
		return q, err
	case frameTimeoutNow:
		return &raft.TimeoutNowRequest{RPCHeader: h}, nil
	default:
		return nil, fmt.Errorf("%w: request of type %d", errFrame, f.kind)
	}
}

// take queues a request. It does not wait for room, since it runs on the reader of a connection, which all groups share.
func (p *groupTransport) take(in inbound, b *burst) error {
	in.frame.body = nil
	in.answer = make(chan raft.RPCResponse, 1)
	q, isAppend := in.command.(*raft.AppendEntriesRequest)
	if isAppend {
		err := p.admitAppend(&in, q)
		if err != nil {
			return err
		}
	}
	if isAppend && isHeartbeat(q) && (b.take(p, in) || p.answerWhileBusy(in, q)) {
		return nil
	}
	if _, isPreVote := in.command.(*raft.RequestPreVoteRequest); (isPreVote || isAppend && isHeartbeat(q)) && p.replica.isStalled() {
		return errWaitsForDisk
	}
	switch q := in.command.(type) {
	case *raft.TimeoutNowRequest:
		p.mux.spawn(func() { p.takeOver(in, q) })
		return nil
	case *raft.RequestPreVoteRequest:
		p.replaceResigned(q)
	}
	return p.queue(in)
}

func (p *groupTransport) queue(in inbound) error {
	select {
	case p.inbox <- in:
		return nil
	default:
		p.replica.admitted.Add(-in.admitted)
		return fmt.Errorf("group %d has %d requests waiting", p.group, maxGroupInbox)
	}
}

// takeOver makes this replica stand for election when the leader asks for that. If most voters do not answer this
// replica, it refuses, and the leader stays. It also refuses if it knows another leader: the request has no term, so
// hashicorp/raft would depose that one.
func (p *groupTransport) takeOver(in inbound, q *raft.TimeoutNowRequest) {
	sender, _ := splitReplicaID(string(q.ID))
	reachesMost := p.replica.reachesMost() // first, since the leader may change while it waits
	var err error
	switch leader, known := p.replica.Leader(); {
	case known && leader != sender:
		err = fmt.Errorf("group %d has another leader", p.group)
	case p.replica.standsAside():
		err = errStandsAside
	case !reachesMost:
		err = errNoMajority
	default:
		err = p.acceptTransfer(in)
	}
	if err != nil {
		refuse(in.from, in.frame, err)
	}
}

// acceptTransfer queues a request to stand for election. The loser of an injected election stays a candidate until
// ElectionTimeout and would ignore it, while the leader rejects proposals.
func (p *groupTransport) acceptTransfer(in inbound) error {
	if g := p.replica; g.raft.State() == raft.Candidate {
		p.endCandidacy(&raft.RequestVoteRequest{RPCHeader: header(p.id()), Term: g.Term()})
	}
	return p.queue(in)
}

// matchSnapshot removes what the snapshot covers from an append whose previous entry has left the log. Those entries are
// committed, so they match the leader's. hashicorp/raft would look for them in the log, and reject the append forever.
func matchSnapshot(g *Group, command any) {
	q, ok := command.(*raft.AppendEntriesRequest)
	if !ok || len(q.Entries) == 0 || g.log.TermOf(q.PrevLogEntry) != 0 {
		return
	}
	m := g.snapshots.newest()
	if m == nil || g.raft.AppliedIndex() < m.Index { // a received snapshot is the newest even if its restore has failed
		return
	}
	if q.PrevLogEntry > m.Index || q.PrevLogEntry == m.Index && q.PrevLogTerm != m.Term {
		return
	}
	covered := min(m.Index-q.PrevLogEntry, uint64(len(q.Entries)))
	q.PrevLogEntry, q.PrevLogTerm, q.Entries = 0, 0, q.Entries[covered:]
}

// answerWhileBusy answers the leader's heartbeat in place of the main loop, which may be installing a snapshot or waiting for
// the disk. Otherwise the leader could lose its lease. The main loop grants no vote in a later term before that term is
// visible here.
func (p *groupTransport) answerWhileBusy(in inbound, q *raft.AppendEntriesRequest) bool {
	leader, term, ok := p.replica.following()
	if !ok || term != q.Term || leader != string(q.ID) {
		return false
	}
	a := &raft.AppendEntriesResponse{Term: term, Success: true}
	_ = in.from.add(func(dst []byte) []byte { return appendAnswer(dst, p.back(in.frame), in.frame.request, a, nil) })
	if in.frame.request = 0; len(p.inbox) == 0 { // the main loop has to hear from the leader too, but once is enough
		_ = p.queue(in)
	}
	return true
}

// feed passes the queued requests to hashicorp/raft, one after the other.
func (p *groupTransport) feed() {
	for {
		select {
		case in := <-p.inbox:
			matchSnapshot(p.replica, in.command)
			if !p.deliver(raft.RPC{Command: p.replica.vouch(in.command), RespChan: in.answer}) {
				return
			}
			select {
			case p.answering <- in:
			case <-p.ctx.Done():
				return
			}
		case <-p.ctx.Done():
			return
		}
	}
}

func (p *groupTransport) deliver(rpc raft.RPC) bool {
	select {
	case p.consumer <- rpc:
		return true
	case <-p.ctx.Done():
		return false
	}
}

// reply sends the answers.
func (p *groupTransport) reply() {
	for {
		select {
		case in := <-p.answering:
			select {
			case r := <-in.answer:
				p.replica.admitted.Add(-in.admitted)
				p.answer(in, r)
			case <-p.ctx.Done():
				return
			}
		case <-p.ctx.Done():
			return
		}
	}
}

// answer sends one answer. If it confirms that entries are stored, it is sent after they are synced. Other answers are
// sent at once, so that a hanging disk does not cost the leader its lease.
func (p *groupTransport) answer(in inbound, r raft.RPCResponse) {
	if in.frame.request == 0 {
		return
	}
	send := func() {
		_ = in.from.add(func(dst []byte) []byte {
			return appendAnswer(dst, p.back(in.frame), in.frame.request, r.Response, r.Error)
		})
	}
	switch q := in.command.(type) {
	case *raft.AppendEntriesRequest:
		if a, ok := r.Response.(*raft.AppendEntriesResponse); ok && a.Success && len(q.Entries) > 0 {
			p.mux.wal.WhenSynced(p.log.NewestFrame(), send)
			return
		}
	case *raft.RequestVoteRequest:
		if a, ok := r.Response.(*raft.RequestVoteResponse); ok {
			p.standAgainst(q, a)
		}
	}
	send()
}

// inject makes this replica stand for election, by a request to hashicorp/raft, unless it stands aside.
func (p *groupTransport) inject() {
	if p.replica.standsAside() {
		return
	}
	p.deliver(raft.RPC{Command: &raft.TimeoutNowRequest{RPCHeader: header(p.id())}, RespChan: make(chan raft.RPCResponse, 1)})
}

var (
	_ raft.Transport   = (*groupTransport)(nil)
	_ raft.WithPreVote = (*groupTransport)(nil)
)
