package peers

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

	"github.com/pushd/pushd/integration/internal/ports"
)

// jetStreamVariable holds a jetStreamNode for a process that is to be one.
const jetStreamVariable = "PUSHD_PEERS_JETSTREAM"

// jetStreamNode is what one server of the cluster is told.
type jetStreamNode struct {
	Name, Dir       string
	Client, Cluster string // addresses; a single server has no Cluster
	Routes          []string
	Advertise       string // where the others reach Cluster; "" means directly
	SyncAlways      bool
	WebSockets      string // address of a server that stores nothing; "" means one that stores
}

// serveJetStream runs one server until its standard input ends, which it does
// with the process that started it.
func serveJetStream(config string) int {
	var c jetStreamNode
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
	if lines.Text() == lameDuck {
		s.LameDuckShutdown()
	}
	s.Shutdown()
	return 0
}

func (n jetStreamNode) options() *natsserver.Options {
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

// lameDuck is the line upon which a server hands its leaders over and stops.
const lameDuck = "lame duck"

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

func (n jetStreamNode) start(b *testing.B, z zones) *process {
	b.Helper()
	config, err := json.Marshal(n)
	must(b, err)
	return z.startProcess(b, []string{jetStreamVariable + "=" + string(config)}, os.Args[0])
}

// jetStreamSetup is an ordinary way to run JetStream.
type jetStreamSetup struct {
	always  bool // sync each event
	streams int  // 1, or one per partition
}

// jetStreamSetups returns both numbers of streams. Three have three leaders, but each has its own log and its own syncs.
func jetStreamSetups(always ...bool) (list []jetStreamSetup) {
	for _, syncs := range always {
		list = append(list, jetStreamSetup{syncs, 1}, jetStreamSetup{syncs, partitions})
	}
	return list
}

// name is that of a setup of a table's column.
func (s jetStreamSetup) name() string {
	column := jetStreamDefault
	if s.always {
		column = jetStreamAlways
	}
	return fmt.Sprintf("%s%sstreams: %d", column, setupMark, s.streams)
}

// subjects returns the pattern of a stream's topics, without their last token.
func (s jetStreamSetup) subjects(stream int) string {
	if s.streams == 1 {
		return "bench.*"
	}
	return fmt.Sprint("bench.", stream)
}

// startJetStream runs three servers with streams of three replicas on files,
// each with its part of the topics.
func startJetStream(b *testing.B, setup jetStreamSetup, z zones) *system {
	b.Helper()
	nodes := make([]jetStreamNode, 3)
	var routes []string
	for i := range nodes {
		nodes[i] = jetStreamNode{Name: fmt.Sprint("n", i+1), Dir: b.TempDir(), Client: ports.TempAddr(b), Cluster: ports.TempAddr(b), SyncAlways: setup.always}
		nodes[i].Advertise = z.forward(b, nodes[i].Cluster)
		routes = append(routes, nodes[i].Advertise)
	}
	s := &system{name: setup.name(), routes: routes}
	for i := range nodes {
		nodes[i].Routes = routes
		s.processes = append(s.processes, nodes[i].start(b, z))
	}
	var clients []jetstream.JetStream
	for _, n := range nodes {
		clients, s.addrs = append(clients, connectJetStream(b, n.Client)), append(s.addrs, n.Client)
	}
	for i := range setup.streams {
		config := jetstream.StreamConfig{Name: fmt.Sprint("S", i), Subjects: []string{setup.subjects(i) + ".>"}, Replicas: 3, Storage: jetstream.FileStorage}
		wait(b, "stream "+config.Name, func() error {
			_, err := clients[0].CreateOrUpdateStream(b.Context(), config)
			return err
		})
	}
	s.publish = publishToJetStream(clients...)
	return s
}

// publishToJetStream returns a [system.publish].
func publishToJetStream(clients ...jetstream.JetStream) func(turn, topic int) error {
	return func(turn, topic int) error {
		m := &nats.Msg{Subject: fmt.Sprintf("bench.%d.%d", topic%partitions, topic), Data: payload}
		f, err := clients[turn%len(clients)].PublishMsgAsync(m)
		if err != nil {
			return err
		}
		select {
		case <-f.Ok():
			return nil
		case err := <-f.Err():
			return err
		}
	}
}

func connectJetStream(b *testing.B, addr string, more ...nats.Option) jetstream.JetStream {
	b.Helper()
	var conn *nats.Conn
	wait(b, "a JetStream server", func() (err error) {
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
