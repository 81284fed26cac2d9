package raftstore

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/hashicorp/raft"
)

// Verifier is a [StateMachine] that can check its attachments.
type Verifier interface {
	// Verify is called when a follower has rejected a snapshot, which may be damaged. It must not block.
	Verify()
}

// InstallSnapshot sends a snapshot over a connection of its own: first the attachments, then the state.
func (p *groupTransport) InstallSnapshot(id raft.ServerID, _ raft.ServerAddress, q *raft.InstallSnapshotRequest, a *raft.InstallSnapshotResponse, data io.Reader) error {
	r, ok := data.(*snapshotReader)
	if !ok {
		return errors.New("install from a foreign snapshot")
	}
	ctx, cancel := context.WithTimeout(p.ctx, dialTimeout)
	defer cancel()
	node, to := p.to(string(id))
	conn, err := p.mux.dialConn(ctx, node, purposeInstall)
	if err != nil {
		return err
	}
	o := newOutbox(conn)
	if !p.mux.adopt(o) {
		_ = conn.Close()
		return ErrClosed
	}
	defer p.mux.disown(o)
	defer o.fail(errPeerGone)
	defer context.AfterFunc(p.ctx, func() { o.fail(ErrClosed) })()
	// The follower will need the entries after this snapshot, so later snapshots must not remove them from the log.
	p.log.KeepAfter(q.LastLogIndex, transferKeep)
	defer p.log.KeepAfter(q.LastLogIndex, installedKeep)
	p.offered(string(id), q, r.attached)
	return p.install(&idleTimeoutConn{conn, installStep}, string(id), to, q, a, r)
}

func (p *groupTransport) install(conn *idleTimeoutConn, id string, to route, q *raft.InstallSnapshotRequest, a *raft.InstallSnapshotResponse, r *snapshotReader) error {
	s := &attachmentSender{ctx: p.ctx, pace: p.mux.pace, conn: conn, to: to}
	for i, x := range r.attached {
		if err := s.attachment(x.Name, x.Size, r.files[i]); err != nil {
			return fmt.Errorf("send attachment %q to %s: %w", x.Name, id, err)
		}
	}
	if _, err := conn.Write(appendInstall(nil, to, q)); err != nil {
		return err
	}
	from := &sourceReader{from: r}
	n, copyErr := io.Copy(conn, from)
	if from.err != nil { // the follower waits for more data, so there will be no answer
		return fmt.Errorf("read snapshot: %w", from.err)
	}
	if copyErr == nil && n != q.Size {
		return fmt.Errorf("snapshot has %d bytes, want %d", n, q.Size)
	}
	// A follower that refuses closes the connection early. Its answer is a better error than "broken pipe".
	conn.step = installFinish
	f, err := readFrame(conn)
	switch {
	case copyErr != nil && err != nil:
		return fmt.Errorf("send snapshot: %w", copyErr)
	case err != nil:
		return fmt.Errorf("wait for the follower's restore: %w", err)
	case f.kind == frameRefused:
		if sm, ok := p.replica.machine.sm.(Verifier); ok {
			sm.Verify()
		}
		return fmt.Errorf("%s: %s", id, f.body)
	}
	if err := parseAnswer(f, header(id), a); err != nil {
		return err
	}
	if a.Success {
		p.installed(id, q)
	}
	return p.ignoreFormer(id, q.Term, a.Term)
}

// sourceReader remembers read errors, so that they can be told from write errors after io.Copy.
type sourceReader struct {
	from io.Reader
	err  error
}

func (s *sourceReader) Read(b []byte) (int, error) {
	n, err := s.from.Read(b)
	if err != nil && err != io.EOF {
		s.err = err
	}
	return n, err
}

// idleTimeoutConn fails if there is no progress for some time. It does not limit the whole transfer.
type idleTimeoutConn struct {
	net.Conn
	step time.Duration // within which some progress is expected
}

func (c *idleTimeoutConn) Read(b []byte) (int, error) {
	_ = c.SetReadDeadline(time.Now().Add(c.step))
	return c.Conn.Read(b)
}

func (c *idleTimeoutConn) Write(b []byte) (int, error) {
	_ = c.SetWriteDeadline(time.Now().Add(c.step))
	return c.Conn.Write(b)
}

// serveInstall receives attachments and then a snapshot. It answers when the state machine has restored the snapshot.
func (m *mux) serveInstall(o *outbox, in *bufio.Reader, node string) {
	steady := &idleTimeoutConn{o.conn, installStep}
	early, _ := in.Peek(in.Buffered())
	from := io.MultiReader(bytes.NewReader(early), steady)
	var x *attachmentReceiver
	defer func() {
		if x != nil {
			_ = x.close()
			x.snapshots.fetching.Unlock()
		}
	}()
	buf := make([]byte, 8+chunkBytes) // gigabytes of chunks would otherwise keep the garbage collector running
	for {
		f, err := readFrameInto(from, buf)
		if err != nil {
			return
		}
		back := route{group: f.group, to: f.from}
		p := m.transport(f.group)
		switch {
		case p == nil:
			err = fmt.Errorf("group %d: %w", f.group, ErrNoGroup)
		case f.to != p.self:
			err = &replacedError{m.node, p.self}
		case f.kind == frameInstall:
			answer, err := m.install(p, from, node, f, x)
			p.replica.noteShortage(err)
			if errors.Is(err, ErrDamaged) || errors.Is(err, ErrVersion) {
				m.log.Error("cannot read the snapshot that the leader sent", "group", f.group, "node", node, "err", err)
			} else if err != nil {
				m.log.Debug("snapshot was not installed", "group", f.group, "node", node, "err", err)
			}
			_, _ = steady.Write(appendAnswer(nil, back, f.request, answer, err))
			return
		case x == nil:
			x, err = p.replica.receiveAttachments()
		}
		var answer []byte
		if err == nil {
			answer, err = p.receive(x, f, back)
			p.replica.noteShortage(err)
		}
		if err != nil {
			answer = appendAnswer(nil, back, f.request, nil, err)
		}
		if len(answer) > 0 {
			_, _ = steady.Write(answer)
		}
		if err != nil {
			return
		}
	}
}

// receive handles one frame of a transfer, and returns the answer, if there is one.
func (p *groupTransport) receive(x *attachmentReceiver, f peerFrame, back route) ([]byte, error) {
	switch f.kind {
	case frameOffer:
		a, err := parseOffer(f.body)
		if err == nil && len(x.arrived) >= maxAttachments {
			err = fmt.Errorf("more than %d attachments", maxAttachments)
		}
		if err = cmp.Or(err, x.room(0)); err != nil {
			return nil, err
		}
		have, sum, err := x.offer(a)
		return appendHeld(nil, back, have, sum), err
	case frameChunk:
		at, data, err := parseChunk(f.body)
		if err != nil {
			return nil, err
		}
		return nil, x.chunk(at, data)
	case frameChunkEnd:
		err := x.end(f.body)
		return appendNumbers(nil, frameStored, back, f.request, 0), err
	}
	return nil, fmt.Errorf("%w: request of type %d", errFrame, f.kind)
}

// install passes a snapshot to the group. Its attachments have been received before.
func (m *mux) install(p *groupTransport, in io.Reader, node string, f peerFrame, x *attachmentReceiver) (any, error) {
	q := &raft.InstallSnapshotRequest{RPCHeader: header(replicaID(node, f.from))}
	if err := parseInstall(f.body, q); err != nil {
		return nil, err
	}
	if x != nil {
		x.snapshots.expect(x.arrived)
	}
	done := make(chan raft.RPCResponse, 1)
	if !p.deliver(raft.RPC{Command: q, Reader: io.LimitReader(in, q.Size), RespChan: done}) {
		return nil, ErrClosed
	}
	select {
	case r := <-done:
		return r.Response, r.Error
	case <-p.ctx.Done():
		return nil, ErrClosed
	}
}
