package peers

import (
	"bufio"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pushd/pushd/integration/peers/internal/crowd"
	"github.com/pushd/pushd/integration/peers/internal/rig"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

// usersVariable holds the userRange of a client process of BenchmarkFleet.
const usersVariable = "PUSHD_PEERS_USERS"

// A user retries an attempt to connect that fails.
const (
	maxTries   = 20
	retryPause = 250 * time.Millisecond
)

// userRange is the share of one client process.
type userRange struct {
	From, To int
	Source   net.IP   // a loopback address per process, so that each has all ephemeral ports
	Edges    []string // the first is killed
	Secret   []byte   // signs the tokens
}

// tally is what users have seen since the last report.
type tally struct {
	Subscribed int           // connections with both subscriptions confirmed
	Refused    int           // attempts to connect that failed
	Replayed   int           // events published while their user was disconnected
	Latencies  rig.Latencies // one per delivery
	Recovered  int64         // Unix nanoseconds of the last subscription or replayed event
}

func (t *tally) add(other tally) {
	t.Subscribed += other.Subscribed
	t.Refused += other.Refused
	t.Replayed += other.Replayed
	t.Latencies = append(t.Latencies, other.Latencies...)
	t.Recovered = max(t.Recovered, other.Recovered)
}

// userGroup is the state of a client process.
type userGroup struct {
	userRange
	connecting chan struct{} // limits the handshakes in progress

	mu    sync.Mutex
	tally tally
}

// serveUsers connects the users, and prints a tally for each input line. The first failure of a user ends the process.
func serveUsers(config string) int {
	g := &userGroup{connecting: make(chan struct{}, maxConnecting)}
	if err := json.Unmarshal([]byte(config), &g.userRange); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	for id := g.From; id < g.To; id++ {
		go func() {
			fmt.Fprintf(os.Stderr, "user %d: %v\n", id, (&user{group: g, id: id}).run())
			os.Exit(1)
		}()
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		g.mu.Lock()
		report := g.tally
		g.tally = tally{}
		g.mu.Unlock()
		_ = json.NewEncoder(os.Stdout).Encode(report)
	}
	return 0
}

func (g *userGroup) record(t tally) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.tally.add(t)
}

// user is a WebSocket with two subscriptions: 1 is the personal topic and 2 the room.
type user struct {
	group   *userGroup
	id      int
	pending int // unconfirmed subscriptions
	subs    [2]struct {
		cursor string
		offset uint64
		since  int64 // Unix nanoseconds of the confirmation
	}
}

func userTopics(id int) [2]string {
	return [2]string{fmt.Sprint("user.", id), fmt.Sprint("room.", id/roomSize)}
}

// userToken permits reading a user's topics.
func userToken(secret []byte, id int) string {
	topics, read := userTopics(id), []string{"sub", "hist"}
	token, err := client.CreateToken(secret, protocol.TokenSpec{Subject: fmt.Sprint(id), Cap: map[string][]string{topics[0]: read, topics[1]: read}})
	if err != nil {
		panic(err) // peer.NewSecurity made the secret
	}
	return token
}

// run returns only after a failure. Users of the first edge may be disconnected once, and then spread over the others.
func (u *user) run() error {
	edges := u.group.Edges
	err := u.connect(edges[u.id%len(edges)])
	if u.id%len(edges) == 0 && errors.Is(err, crowd.ErrDisconnected) {
		err = u.connect(edges[1+u.id/len(edges)%(len(edges)-1)])
	}
	return err
}

// connect subscribes at the last cursors and reads until the connection ends.
func (u *user) connect(addr string) error {
	u.group.connecting <- struct{}{}
	conn, in, err := u.open(addr)
	for tries := 1; err != nil; tries++ { // a busy node admits the newest first, and refuses those who wait too long
		if tries == maxTries {
			return err
		}
		u.group.record(tally{Refused: 1})
		time.Sleep(retryPause)
		conn, in, err = u.open(addr)
	}
	defer func() { _ = conn.NetConn().Close() }()
	var commands []byte
	for i, topic := range userTopics(u.id) {
		commands = crowd.AppendFrame(commands, crowd.OpText, fmt.Appendf(nil, `{"id":%d,"subscribe":{"topics":[%q],"after":%q}}`, i+1, topic, u.subs[i].cursor))
	}
	u.pending = len(u.subs)
	_, _ = conn.Write(commands) // a failure also fails the next read
	return u.read(conn, in)
}

// open makes one attempt to open a WebSocket.
func (u *user) open(addr string) (*tls.Conn, *bufio.Reader, error) {
	socket, err := loopbackDialer(u.group.Source).Dial("tcp", addr)
	if err != nil {
		return nil, nil, err
	}
	_ = socket.(*net.TCPConn).SetLinger(0) // leaves no socket in TIME_WAIT
	conn := tls.Client(socket, cheapTLS)
	in := bufio.NewReaderSize(conn, 256)
	if err := openWebSocket(conn, in, userToken(u.group.Secret, u.id)); err != nil {
		_ = socket.Close()
		return nil, nil, err
	}
	return conn, in, nil
}

// loopbackDialer connects from an address that has all ephemeral ports to itself.
func loopbackDialer(source net.IP) *net.Dialer {
	return &net.Dialer{LocalAddr: &net.TCPAddr{IP: source}, KeepAlive: -1, Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1) })
	}}
}

func (u *user) read(conn net.Conn, in io.Reader) error {
	frames, opcode := crowd.ScanFrames(in)
	for frames.Scan() {
		if *opcode == crowd.OpPing {
			_, _ = conn.Write(crowd.AppendFrame(nil, crowd.OpPong, frames.Bytes()))
		} else if err := u.receive(frames.Bytes()); err != nil {
			return fmt.Errorf("%w: %q", err, frames.Bytes())
		}
	}
	return errors.Join(crowd.ErrDisconnected, frames.Err())
}

// receive accepts only confirmations and the next event of one of the user's topics.
func (u *user) receive(text []byte) error {
	now := time.Now().UnixNano()
	var m struct {
		ID         int
		Subscribed *struct{ Cursor string }
		Event      struct {
			Topic, Cursor string
			Offset        uint64
			Data          struct{ Sent int64 }
		}
	}
	if err := json.Unmarshal(text, &m); err != nil {
		return err
	}
	if m.Subscribed != nil {
		u.subs[m.ID-1].cursor, u.subs[m.ID-1].since = m.Subscribed.Cursor, now
		if u.pending--; u.pending == 0 {
			<-u.group.connecting
			u.group.record(tally{Subscribed: 1, Recovered: now})
		}
		return nil
	}
	topics := userTopics(u.id)
	i := slices.Index(topics[:], m.Event.Topic)
	if i < 0 {
		return errors.New("unexpected message")
	}
	s := &u.subs[i]
	if s.offset++; m.Event.Offset != s.offset {
		return fmt.Errorf("want offset %d", s.offset)
	}
	s.cursor = m.Event.Cursor
	t := tally{Latencies: rig.Latencies{time.Duration(now - m.Event.Data.Sent)}}
	if m.Event.Data.Sent < s.since {
		t.Replayed, t.Recovered = 1, now
	}
	u.group.record(t)
	return nil
}
