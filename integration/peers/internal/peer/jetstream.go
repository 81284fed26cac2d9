package peer

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net"
	"net/url"
	"os"
	"runtime"
	"strconv"
	"testing"
	"time"

	natsserver "github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// JetStreamVariable holds a JetStreamNode for a process that is to be one.
const JetStreamVariable = "PUSHD_PEERS_JETSTREAM"

// JetStreamNode is what one server of the cluster is told.
type JetStreamNode struct {
	Name, Dir       string
	Client, Cluster string // addresses; a single server has no Cluster
	Routes          []string
	Advertise       string // where the others reach Cluster; "" means directly
	SyncAlways      bool
	WebSockets      string // address of a server that stores nothing; "" means one that stores
}

// ServeJetStream runs one server until its standard input ends, which it does
// with the process that started it.
func ServeJetStream(config string) int {
	var c JetStreamNode
	if err := json.Unmarshal([]byte(config), &c); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	s, err := natsserver.NewServer(c.options())
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	go s.Start()
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() && lines.Text() == liveHeap {
		printLiveHeap()
	}
	if lines.Text() == LameDuck {
		s.LameDuckShutdown()
	}
	s.Shutdown()
	return 0
}

func (n JetStreamNode) options() *natsserver.Options {
	o := &natsserver.Options{ServerName: n.Name, JetStream: true, StoreDir: n.Dir, NoSigs: true, NoLog: true, SyncAlways: n.SyncAlways}
	o.LameDuckDuration, o.LameDuckGracePeriod = time.Second, 100*time.Millisecond // clients are not what a planned stop is measured by
	o.Host, o.Port = hostPort(n.Client)
	if n.WebSockets != "" {
		o.JetStream = false
		host, port := hostPort(n.WebSockets)
		acceptWebSockets(o, host, port)
	}
	if n.Cluster == "" {
		return o
	}
	o.Cluster.Name, o.Cluster.Advertise = "peers", n.Advertise
	o.Cluster.Host, o.Cluster.Port = hostPort(n.Cluster)
	for _, r := range n.Routes {
		o.Routes = append(o.Routes, &url.URL{Scheme: "nats-route", Host: r})
	}
	return o
}

// LameDuck is the line upon which a server hands its leaders over and stops.
const LameDuck = "lame duck"

// liveHeap is the line upon which a server prints the bytes of its heap after a collection.
const liveHeap = "live heap"

func printLiveHeap() {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // pooled buffers last for two collections
	runtime.ReadMemStats(&m)
	fmt.Println(m.HeapAlloc)
}

func hostPort(addr string) (string, int) {
	host, port, _ := net.SplitHostPort(addr)
	n, _ := strconv.Atoi(port)
	return host, n
}

func (n JetStreamNode) Start(b *testing.B, z proc.Zones) *proc.Process {
	b.Helper()
	config, err := json.Marshal(n)
	rig.Must(b, err)
	return z.Start(b, []string{JetStreamVariable + "=" + string(config)}, os.Args[0])
}

// ConnectJetStream waits for a server, and returns a client that lasts until the benchmark ends.
func ConnectJetStream(b *testing.B, addr string, more ...nats.Option) jetstream.JetStream {
	b.Helper()
	var conn *nats.Conn
	rig.Wait(b, "a JetStream server", func() (err error) {
		conn, err = nats.Connect("nats://"+addr, append(more, nats.Timeout(2*time.Second))...)
		return err
	})
	b.Cleanup(conn.Close)
	js, err := jetstream.New(conn)
	if err != nil {
		b.Fatal(err)
	}
	return js
}

// JetStreamHeapMiB is [Agent.LiveMiB] for a JetStream server.
func JetStreamHeapMiB(b *testing.B, p *proc.Process) float64 {
	var bytes float64
	_, err := fmt.Fprintln(p.Stdin, liveHeap)
	rig.Must(b, err)
	_, err = fmt.Fscanln(p.Stdout, &bytes)
	rig.Must(b, err)
	return bytes / proc.MiB
}
