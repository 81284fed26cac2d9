package peers

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"golang.org/x/sys/unix"

	"github.com/pushd/pushd/integration/peers/internal/crowd"
	"github.com/pushd/pushd/protocol/wire"
)

// stormVariable holds the stormPlan of the process that runs a storm's clients.
const stormVariable = "PUSHD_PEERS_STORM"

// attemptTimeout is that of the JavaScript client: for opening a WebSocket, and again for the first reply.
const attemptTimeout = 5 * time.Second

type stormPlan struct {
	Addr    netip.AddrPort
	Secret  []byte
	Cursor  string
	Clients int
	HTTP2   bool // SSE over HTTP/2 instead of WebSockets
}

type stormProgress struct{ Back, Failed int }

// storm is the state of the clients' process.
type storm struct {
	stormPlan
	prepared     sync.WaitGroup // the clients that have yet to compute their first ClientHello
	begin        chan struct{}
	back, failed atomic.Int64
}

// serveStorm runs a command per input line, and responds to each with the progress.
func serveStorm(config string) int {
	s := &storm{begin: make(chan struct{})}
	if err := json.Unmarshal([]byte(config), &s.stormPlan); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		switch lines.Text() {
		case "prepare":
			s.prepared.Add(s.Clients)
			for id := range s.Clients {
				go s.newClient(id, true).run()
			}
			s.prepared.Wait()
		case "calm":
			for i := range stormCalm {
				_ = s.newClient(s.Clients+i, false).resume().Close()
			}
		case "storm":
			close(s.begin)
		}
		_ = json.NewEncoder(os.Stdout).Encode(stormProgress{int(s.back.Load()), int(s.failed.Load())})
	}
	return 0
}

// stormClient is one client, and the connection below its TLS. It shares the cores with the nodes, so it saves work:
// until a node responds, each attempt sends the same ClientHello.
type stormClient struct {
	net.Conn          // nil; crypto/tls needs only the methods below
	socket   *os.File // of the current attempt
	storm    *storm
	id       int
	token    string
	random   *rand.Rand
	early    bool   // the storm has not begun
	hello    []byte // nil once a node has responded to it
	lost     time.Time
}

func (s *storm) newClient(id int, early bool) *stormClient {
	return &stormClient{storm: s, id: id, early: early, token: userToken(s.Secret, id), random: rand.New(rand.NewPCG(1, uint64(id))), lost: time.Now()}
}

func (c *stormClient) run() {
	conn := c.resume()
	c.storm.back.Add(1)
	_ = conn.SetDeadline(time.Time{})
	defer c.storm.back.Add(-1)
	if c.storm.HTTP2 {
		_, _ = io.Copy(io.Discard, conn)
		return
	}
	for frames, opcode := crowd.ScanFrames(conn); frames.Scan(); {
		if *opcode == crowd.OpPing {
			_, _ = conn.Write(crowd.AppendFrame(nil, crowd.OpPong, frames.Bytes()))
		}
	}
}

// resume retries until the client has its missed events.
func (c *stormClient) resume() net.Conn {
	config, subscribe := stormTLS("http/1.1"), c.subscribe
	if c.storm.HTTP2 {
		config, subscribe = stormTLS("h2"), c.subscribeOverHTTP2
	}
	for {
		conn := tls.Client(c, config)
		if subscribe(conn) == nil {
			return conn
		}
		c.backOff()
	}
}

// cheapTLS is for clients whose handshakes are not measured.
var cheapTLS = &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}}

// stormTLS offers the key exchanges of Chromium.
func stormTLS(protocol string) *tls.Config {
	return &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519MLKEM768, tls.X25519}, NextProtos: []string{protocol}}
}

// subscribeOverHTTP2 opens an SSE stream.
func (c *stormClient) subscribeOverHTTP2(conn net.Conn) error {
	var block bytes.Buffer
	encoder, path := hpack.NewEncoder(&block), "/v1/events?topic="+userTopics(c.id)[0]+"&after="+c.storm.Cursor
	for field := range slices.Chunk([]string{
		":method", "GET", ":scheme", "https", ":authority", "localhost", ":path", path, "accept", "text/event-stream", "authorization", "Bearer " + c.token,
	}, 2) {
		_ = encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1]})
	}
	request := bytes.NewBufferString(http2.ClientPreface)
	framer := http2.NewFramer(request, conn)
	_ = framer.WriteSettings()
	_ = framer.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: block.Bytes(), EndStream: true, EndHeaders: true})
	if _, err := request.WriteTo(conn); err != nil {
		return err
	}
	_ = conn.SetDeadline(time.Now().Add(attemptTimeout))
	for got := 0; got < stormMissed; {
		f, err := framer.ReadFrame()
		if err != nil || f.Header().StreamID == 1 && f.Header().Flags.Has(http2.FlagDataEndStream) {
			return errors.Join(crowd.ErrDisconnected, err)
		}
		if data, ok := f.(*http2.DataFrame); ok {
			got += bytes.Count(data.Data(), crowd.Padding)
		}
	}
	return nil
}

func (c *stormClient) subscribe(conn net.Conn) error {
	in := bufio.NewReaderSize(conn, 256)
	if err := openWebSocket(conn, in, c.token); err != nil {
		return err
	}
	_ = conn.SetDeadline(time.Now().Add(attemptTimeout))
	_, _ = conn.Write(crowd.AppendFrame(nil, crowd.OpText, fmt.Appendf(nil, `{"id":1,"subscribe":{"topics":[%q],"after":%q}}`, userTopics(c.id)[0], c.storm.Cursor)))
	frames, _ := crowd.ScanFrames(in)
	for got := 0; frames.Scan(); {
		if got += bytes.Count(frames.Bytes(), crowd.Padding); got == stormMissed {
			return nil
		}
	}
	return errors.Join(crowd.ErrDisconnected, frames.Err())
}

// openWebSocket authenticates as a browser does.
func openWebSocket(conn net.Conn, in *bufio.Reader, token string) error {
	if _, err := conn.Write(crowd.Upgrade("/v1/events", "pushd.v1.json, "+wire.TokenSubprotocol+base64.RawURLEncoding.EncodeToString([]byte(token)))); err != nil {
		return err
	}
	response, err := http.ReadResponse(in, nil)
	if err == nil && response.StatusCode != http.StatusSwitchingProtocols {
		err = fmt.Errorf("open a WebSocket: %s", response.Status)
	}
	return err
}

// backOff ends a failed attempt, and pauses as the JavaScript client does.
func (c *stormClient) backOff() {
	_ = c.Close()
	c.storm.failed.Add(1)
	window := min(max(time.Since(c.lost), 500*time.Millisecond), 10*time.Second)
	time.Sleep(time.Duration(c.random.Int64N(int64(window))))
}

func (c *stormClient) Write(b []byte) (int, error) {
	if c.socket != nil {
		return c.socket.Write(b)
	}
	c.hello = append(c.hello, b...)
	return len(b), nil
}

func (c *stormClient) Read(b []byte) (n int, err error) {
	if c.socket != nil {
		return c.socket.Read(b)
	}
	if c.early {
		c.early = false
		c.storm.prepared.Done()
		<-c.storm.begin
		c.lost = time.Now()
		time.Sleep(time.Duration(c.random.Int64N(int64(time.Second))))
	}
	for ; ; c.backOff() {
		c.socket = c.dial()
		_ = c.SetDeadline(time.Now().Add(attemptTimeout))
		_, _ = c.socket.Write(c.hello) // a failure also fails the read
		if n, err = c.socket.Read(b); err == nil {
			c.hello = nil
			return n, nil
		}
	}
}

// dial does not wait for the connection. A net.Dialer would, behind all other clients of this process, and the node
// would see thousands of silent connections.
func (c *stormClient) dial() *os.File {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		panic(fmt.Errorf("a socket for each of %d clients: %w", c.storm.Clients, err))
	}
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1)
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1)
	_ = unix.Bind(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 2, 0, byte(1 + c.id%64)}}) // each address has all ephemeral ports
	_ = unix.Connect(fd, &unix.SockaddrInet4{Addr: c.storm.Addr.Addr().As4(), Port: int(c.storm.Addr.Port())})
	return os.NewFile(uintptr(fd), "client")
}

func (c *stormClient) SetDeadline(t time.Time) error      { return c.socket.SetDeadline(t) }
func (c *stormClient) SetWriteDeadline(t time.Time) error { return c.socket.SetWriteDeadline(t) }

func (c *stormClient) Close() error {
	defer func() { c.socket = nil }()
	return c.socket.Close()
}
