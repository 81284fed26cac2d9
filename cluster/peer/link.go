package peer

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// Kind says what a peer connection is used for.
type Kind byte

// The kinds of connections. The link itself serves calls and streams.
const (
	KindRaft   Kind = 1
	kindCall   Kind = 2
	kindStream Kind = 3
	kindRelay  Kind = 4
)

// Errors of a call.
var (
	// ErrUnreachable says that the request surely did not arrive.
	ErrUnreachable = errors.New("node is unreachable")
	// ErrGone says why a node is unreachable: its process has ended, since it is no member any more, or another node has
	// its address.
	ErrGone = errors.New("node is gone")
	// ErrOutcomeUnknown says that the request may have arrived.
	ErrOutcomeUnknown = errors.New("connection to the node broke before it responded")
)

// RemoteError is the error that the other node's handler returned.
type RemoteError struct{ Code, Text string }

func (e *RemoteError) Error() string { return e.Code + ": " + e.Text }

// Handler answers a call on its own goroutine. ctx ends with the link and with
// the caller's connection; [Link.Close] waits for the handler to return. An
// error that is no *RemoteError arrives with the code "internal".
type Handler func(ctx context.Context, from string, req []byte) ([]byte, error)

// LinkOptions configure a [Link].
type LinkOptions struct {
	Self      string
	ClusterID func() string
	Listener  net.Listener
	Resolve   func(nodeID string) (addr string, ok bool)
	Relays    func(nodeID string) []string                             // nodes that may reach one that this node can't; nil: there are none
	TLS       *tls.Config                                              // nil: in the clear, with whoever connects
	Dial      func(ctx context.Context, addr string) (net.Conn, error) // nil: TCP
	Protocols Protocols                                                // versions that this node understands; zero: those of this build
	Theirs    func(nodeID string) (Protocols, bool)                    // those of another node; nil: nothing is known, so that the oldest is spoken
	Log       *slog.Logger                                             // nil discards
}

// Link carries all traffic between nodes over one listener.
type Link struct {
	options LinkOptions
	log     *slog.Logger
	running context.Context
	stop    context.CancelFunc
	wg      sync.WaitGroup
	tls     atomic.Pointer[tls.Config] // nil: in the clear

	filtered sync.Map // the ids of the nodes that the last [Link.Knock] reached only through another

	mu        sync.Mutex // guards what follows
	listeners map[Kind]*kindListener
	handlers  map[uint8]Handler
	streams   map[uint8]StreamHandler
	callers   map[string]*caller
	dialling  map[string]*dial
	conns     map[net.Conn]time.Time // inbound, to be closed with the link: since when their hello is awaited; zero: it has come
}

// NewLink starts to accept connections. Those of a kind without a listener
// wait.
func NewLink(o LinkOptions) *Link {
	if o.Dial == nil {
		o.Dial = dialTCP
	}
	o.Log, o.Protocols = cmp.Or(o.Log, slog.New(slog.DiscardHandler)), cmp.Or(o.Protocols, BuildProtocols())
	l := &Link{
		options: o, log: o.Log, listeners: map[Kind]*kindListener{}, handlers: map[uint8]Handler{},
		streams: map[uint8]StreamHandler{}, callers: map[string]*caller{}, dialling: map[string]*dial{}, conns: map[net.Conn]time.Time{},
	}
	l.SetTLS(o.TLS)
	l.running, l.stop = context.WithCancel(context.Background())
	l.wg.Go(l.accept)
	return l
}

// SetTLS changes how new connections are secured. Open ones stay.
func (l *Link) SetTLS(config *tls.Config) { l.tls.Store(config) }

// Listen returns a listener for inbound connections of a kind. Closing it does
// not affect the other kinds.
func (l *Link) Listen(kind Kind) net.Listener {
	l.mu.Lock()
	defer l.mu.Unlock()
	k := l.listeners[kind]
	if k == nil || k.ended() {
		k = &kindListener{addr: l.options.Listener.Addr(), conns: make(chan net.Conn), closed: make(chan struct{})}
		l.listeners[kind] = k
		if l.running.Err() != nil {
			k.end() // nobody would end it later
		}
	}
	return k
}

// Handle sets the handler of a method.
func (l *Link) Handle(method uint8, h Handler) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.handlers[method] = h
}

func (l *Link) handler(method uint8) Handler {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.handlers[method]
}

// Close ends all connections and waits for the handlers.
func (l *Link) Close() error {
	l.stop()
	err := l.options.Listener.Close()
	l.mu.Lock()
	for _, k := range l.listeners {
		k.end()
	}
	for conn := range l.conns {
		_ = conn.Close()
	}
	callers := l.callers
	l.callers = map[string]*caller{}
	l.mu.Unlock()
	for _, c := range callers {
		_ = c.conn.Close()
	}
	l.wg.Wait()
	return err
}

// Dial connects to a node. The error of a refused connection wraps its errno.
func (l *Link) Dial(ctx context.Context, nodeID string, kind Kind) (net.Conn, error) {
	conn, _, err := l.dialIn(ctx, nodeID, kind, l.version(nodeID))
	return conn, err
}

// version returns the protocol version for connections to a node.
func (l *Link) version(nodeID string) uint8 {
	if l.options.Theirs != nil {
		if theirs, known := l.options.Theirs(nodeID); known {
			return l.options.Protocols.with(theirs)
		}
	}
	return l.options.Protocols.Min
}

// dialIn connects to a node, indirectly if only other nodes reach it.
func (l *Link) dialIn(ctx context.Context, nodeID string, kind Kind, version uint8) (conn net.Conn, indirect bool, err error) {
	addr, ok := l.options.Resolve(nodeID)
	if !ok {
		return nil, false, fmt.Errorf("%w: %w: the address of node %s is not known", ErrUnreachable, ErrGone, nodeID)
	}
	_, filtered := l.filtered.Load(nodeID)
	conn, indirect, err = l.reach(ctx, nodeID, addr, filtered)
	if err != nil && addr == "" { // the address comes with gossip
		return nil, false, fmt.Errorf("%w: node %s has not been seen since this node started", ErrUnreachable, nodeID)
	} else if err != nil {
		return nil, false, fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	var detour *relayed
	if indirect {
		detour = &relayed{Conn: conn, closed: make(chan struct{})}
		conn = detour
	} else {
		l.watchHost(conn)
	}
	if conn, err = l.secure(ctx, conn, tls.Client); err != nil {
		return nil, false, fmt.Errorf("%w: node %s at %s: %w", ErrUnreachable, nodeID, addr, err)
	}
	if err := l.greet(ctx, conn, nodeID, kind, version); err != nil {
		_ = conn.Close()
		return nil, false, fmt.Errorf("%w: node %s at %s: %w", ErrUnreachable, nodeID, addr, err)
	}
	if indirect && !l.spawn(func() { l.returnDirect(nodeID, addr, detour, conn) }) {
		_ = conn.Close()
		return nil, false, fmt.Errorf("%w: this node is stopping", ErrUnreachable)
	}
	return conn, indirect, nil
}

// secure does the TLS handshake, if there are keys. It closes the connection
// after an error.
func (l *Link) secure(ctx context.Context, conn net.Conn, side func(net.Conn, *tls.Config) *tls.Conn) (net.Conn, error) {
	conn = quiet(conn)
	config := l.tls.Load()
	if config == nil {
		return conn, nil
	}
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	secured := side(conn, config)
	if err := secured.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("the nodes do not have the same cluster key: %w", err)
	}
	return secured, nil
}

// spawn runs f on a goroutine that Close waits for, unless the link is closed.
func (l *Link) spawn(f func()) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.running.Err() != nil {
		return false
	}
	l.wg.Go(f)
	return true
}

func dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	d := net.Dialer{Timeout: dialTimeout, KeepAlive: -1}
	return d.DialContext(ctx, "tcp", addr)
}

// watchHost sets socket options with which the kernel finds a dead host in
// seconds, and a bad network delays less.
func (l *Link) watchHost(conn net.Conn) {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return
	}
	err := tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: keepAliveIdle, Interval: keepAliveInterval, Count: keepAliveCount})
	if err == nil {
		err = errors.Join(limitSilence(tcp, silenceLimit), resendSteadily(tcp))
	}
	if err != nil {
		l.log.Debug("socket options of a peer connection can't be set", "err", err)
	}
}

// greet says which node this is and which one it wants, and waits until that one agrees.
func (l *Link) greet(ctx context.Context, conn net.Conn, nodeID string, kind Kind, version uint8) error {
	return introduce(ctx, conn, hello{l.options.ClusterID(), l.options.Self, nodeID, kind, version}.append(nil))
}

// introduce sends the first bytes of a connection and reads the answer.
func introduce(ctx context.Context, conn net.Conn, first []byte) error {
	_ = conn.SetDeadline(time.Now().Add(helloTimeout))
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })
	defer stop()
	if _, err := conn.Write(first); err != nil {
		return err
	}
	var n [2]byte
	if _, err := io.ReadFull(conn, n[:]); err != nil {
		return err
	}
	size := binary.LittleEndian.Uint16(n[:])
	if size > 0 {
		refusal := make([]byte, min(int(size), maxErrorBytes))
		_, _ = io.ReadFull(conn, refusal)
		return fmt.Errorf("%w: %s", ErrGone, refusal)
	}
	if !stop() {
		return ctx.Err()
	}
	return conn.SetDeadline(time.Time{})
}

func (l *Link) accept() {
	for {
		conn, err := l.options.Listener.Accept()
		if err != nil {
			if l.running.Err() != nil || errors.Is(err, net.ErrClosed) {
				return
			}
			l.log.Error("peer connections can't be accepted", "err", err)
			select {
			case <-l.running.Done():
				return
			case <-time.After(100 * time.Millisecond): // out of files, perhaps: not for long
			}
			continue
		}
		if !l.track(conn) {
			_ = conn.Close()
			continue
		}
		l.watchHost(conn)
		l.wg.Go(func() { l.welcome(conn) })
	}
}

func (l *Link) track(conn net.Conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.running.Err() != nil || len(l.conns) >= maxConns && !l.dropSilent() {
		return false
	}
	l.conns[conn] = time.Now()
	return true
}

// dropSilent closes the connection that has waited longest for a hello, so that
// silent strangers do not keep nodes out. It returns false if there is none.
// The caller holds mu.
func (l *Link) dropSilent() bool {
	var oldest net.Conn
	for conn, since := range l.conns {
		if !since.IsZero() && (oldest == nil || since.Before(l.conns[oldest])) {
			oldest = conn
		}
	}
	if oldest == nil {
		return false
	}
	delete(l.conns, oldest)
	_ = oldest.Close()
	return true
}

// greeted notes that a connection's hello was valid.
func (l *Link) greeted(conn net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, there := l.conns[conn]; there {
		l.conns[conn] = time.Time{}
	}
}

func (l *Link) untrack(conn net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.conns, conn)
}

// welcome checks a caller's hello and passes the connection to the listener of
// its kind.
func (l *Link) welcome(raw net.Conn) {
	conn, err := l.secure(l.running, raw, tls.Server)
	if err != nil {
		l.untrack(raw)
		l.logRefusal(raw, err)
		return
	}
	_ = conn.SetDeadline(time.Now().Add(helloTimeout))
	h, err := readHello(conn)
	if err == nil {
		err = l.check(h)
	}
	if err != nil {
		l.logRefusal(conn, err)
		_, _ = conn.Write(refuseHello(err))
	} else {
		_, err = conn.Write([]byte{0, 0})
	}
	if err != nil {
		l.untrack(raw)
		_ = conn.Close()
		return
	}
	l.greeted(raw)
	_ = conn.SetDeadline(time.Time{})
	switch h.kind {
	case kindCall:
		l.serveCalls(conn, h)
		l.untrack(raw)
	case kindStream:
		l.serveStream(conn, h.from)
		l.untrack(raw)
	case kindRelay:
		l.serveRelay(conn)
		l.untrack(raw)
	default:
		l.untrack(raw) // the kind's listener owns it now
		l.Listen(h.kind).(*kindListener).give(conn)
	}
}

func (l *Link) logRefusal(conn net.Conn, err error) {
	if !errors.Is(err, io.EOF) { // as after [Link.Knock]
		l.log.Debug("peer connection refused", "addr", conn.RemoteAddr().String(), "err", err)
	}
}

func refuseHello(err error) []byte {
	text := err.Error()
	text = text[:min(len(text), maxErrorBytes)]
	return append(binary.LittleEndian.AppendUint16(nil, uint16(len(text))), text...)
}

// check explains why a connection is not meant for this node.
func (l *Link) check(h hello) error {
	own, understood := l.options.ClusterID(), l.options.Protocols
	switch {
	case h.version < understood.Min || h.version > understood.Max:
		return fmt.Errorf("this is node %s, which speaks protocol %v, you spoke version %d: its version has just changed", l.options.Self, understood, h.version)
	case h.to != l.options.Self:
		return fmt.Errorf("this is node %s of cluster %s, you asked for node %s: its address was reassigned", l.options.Self, own, h.to)
	case own != "" && h.cluster != "" && own != h.cluster:
		return fmt.Errorf("this is node %s of cluster %s, you asked for it in cluster %s", l.options.Self, own, h.cluster)
	case h.kind != KindRaft && h.kind != kindCall && h.kind != kindStream && h.kind != kindRelay:
		return fmt.Errorf("connections of kind %d are not known to this version of pushd", h.kind)
	}
	return nil
}
