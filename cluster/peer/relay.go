package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"syscall"
	"time"
)

// Two nodes that can't reach each other, but both reach a third, connect
// through it. The third node copies bytes; hello and TLS run between the two
// ends. A relayed connection is replaced when the direct way works again.

// way is one attempt to reach a node.
type way struct {
	conn  net.Conn
	relay string // "": directly
	err   error
}

// reach connects to a node directly, or through another node if that takes too
// long. A refused connection means that the process is dead, so it is final unless filtered is true.
func (l *Link) reach(ctx context.Context, nodeID, addr string, filtered bool) (conn net.Conn, relayed bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	ways, under := make(chan way), 0
	try := func(relay string, dial func() (net.Conn, error)) {
		under++
		wg.Go(func() {
			conn, err := dial()
			select {
			case ways <- way{conn, relay, err}:
			case <-ctx.Done():
				if err == nil {
					_ = conn.Close()
				}
			}
		})
	}
	direct := func() { try("", func() (net.Conn, error) { return l.options.Dial(ctx, addr) }) }
	relay := sync.OnceFunc(func() {
		for _, id := range l.relays(nodeID) {
			try(id, func() (net.Conn, error) { return l.dialRelay(ctx, id, nodeID) })
		}
	})
	direct()
	// The system sends a lost first packet again only after a second, and then ever later.
	again, enough := time.NewTicker(dialAgain), time.After(dialTimeout)
	defer again.Stop()
	for under > 0 {
		select {
		case w := <-ways:
			under--
			if w.err == nil {
				return w.conn, w.relay != "", nil
			}
			if w.relay != "" {
				continue
			}
			if err = w.err; errors.Is(err, syscall.ECONNREFUSED) && !filtered {
				return nil, false, err
			}
			relay()
		case <-again.C:
			relay()
			direct()
		case <-enough:
			again.Stop()
		case <-ctx.Done():
			return nil, false, ctx.Err()
		}
	}
	return nil, false, err
}

// Knock returns an error unless a node's port accepts a new connection, directly or through another node. In the
// second case the link relays even after a refusal, which then comes from a firewall.
func (l *Link) Knock(ctx context.Context, nodeID string) error {
	addr, ok := l.options.Resolve(nodeID)
	if !ok {
		return fmt.Errorf("%w: the address of node %s is not known", ErrUnreachable, nodeID)
	}
	conn, relayed, err := l.reach(ctx, nodeID, addr, true)
	if relayed {
		l.filtered.Store(nodeID, true)
	} else {
		l.filtered.Delete(nodeID)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	_ = conn.Close()
	return nil
}

func (l *Link) relays(nodeID string) []string {
	if l.options.Relays == nil {
		return nil
	}
	return l.options.Relays(nodeID)
}

// dialRelay connects to a node through relay.
func (l *Link) dialRelay(ctx context.Context, relay, nodeID string) (net.Conn, error) {
	addr, ok := l.options.Resolve(relay)
	if !ok {
		return nil, fmt.Errorf("%w: the address of node %s is not known", ErrUnreachable, relay)
	}
	conn, err := l.options.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	l.watchHost(conn)
	if conn, err = l.secure(ctx, conn, tls.Client); err != nil {
		return nil, err
	}
	err = l.greet(ctx, conn, relay, kindRelay, l.version(relay))
	if err == nil {
		err = introduce(ctx, conn, append([]byte{byte(len(nodeID))}, nodeID...))
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, nil
}

// serveRelay connects the caller to the node that it names and copies bytes
// until one side hangs up.
func (l *Link) serveRelay(conn net.Conn) {
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(helloTimeout))
	var size [1]byte
	_, err := io.ReadFull(conn, size[:])
	id := make([]byte, size[0])
	if err == nil {
		_, err = io.ReadFull(conn, id)
	}
	if err != nil {
		return
	}
	to, err := l.dialFor(string(id))
	if err != nil {
		_, _ = conn.Write(refuseHello(err))
		return
	}
	defer func() { _ = to.Close() }()
	defer context.AfterFunc(l.running, func() { _ = to.Close() })()
	if _, err := conn.Write([]byte{0, 0}); err != nil {
		return
	}
	_ = conn.SetDeadline(time.Time{})
	for _, end := range []net.Conn{conn, to} {
		if tcp, ok := bare(end).(*net.TCPConn); ok {
			_ = limitSilence(tcp, 0) // a slow receiver is no dead one; the ends look after each other
		}
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		_, _ = io.Copy(to, conn)
		_ = to.Close()
	})
	_, _ = io.Copy(conn, to)
	_ = conn.Close()
	wg.Wait()
}

// dialFor connects to a node for another one, always directly.
func (l *Link) dialFor(nodeID string) (net.Conn, error) {
	addr, ok := l.options.Resolve(nodeID)
	if !ok {
		return nil, fmt.Errorf("the address of node %s is not known", nodeID)
	}
	ctx, cancel := context.WithTimeout(l.running, dialTimeout)
	defer cancel()
	conn, err := l.options.Dial(ctx, addr)
	if err != nil {
		return nil, fmt.Errorf("node %s can't be reached from here either: %w", nodeID, err)
	}
	l.watchHost(conn)
	return conn, nil
}

// relayed is a connection through another node.
type relayed struct {
	net.Conn
	once   sync.Once
	closed chan struct{}
}

// NetConn returns the connection to the relaying node, for [bare].
func (r *relayed) NetConn() net.Conn { return r.Conn }

func (r *relayed) Close() error {
	r.once.Do(func() { close(r.closed) })
	return r.Conn.Close()
}

// returnDirect closes a relayed connection once the node can be reached
// directly. Calls under way may finish first, unless the relay has fallen silent.
func (l *Link) returnDirect(nodeID, addr string, r *relayed, conn net.Conn) {
	for {
		select {
		case <-r.closed:
			return
		case <-l.running.Done():
			_ = r.Close()
			return
		case <-time.After(relayLook):
		}
		ctx, cancel := context.WithTimeout(l.running, relayLook)
		direct, err := l.options.Dial(ctx, addr)
		cancel()
		if err != nil {
			continue
		}
		_ = direct.Close()
		l.mu.Lock()
		c := l.callers[nodeID]
		calls := c != nil && c.conn == conn
		if calls {
			delete(l.callers, nodeID)
		}
		l.mu.Unlock()
		if calls {
			c.drain(l.running)
			abort(conn)
		}
		_ = conn.Close()
		return
	}
}
