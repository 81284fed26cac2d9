package peer

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	natsserver "github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/pushd/pushd/integration/peers/internal/crowd"
	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// natsCore is nats-server with WebSockets and without JetStream: nothing is
// stored.
func natsCore() Peer {
	return Peer{Name: "NATS", Start: func(b *testing.B) *crowd.Server {
		p, addrs := proc.StartChild(b, "nats")
		return NATSServer(p, "NATS", addrs, crowd.TopicName)
	}}
}

// storeVariable names the directory in which nats-server runs JetStream, and syncs each event.
const storeVariable = "PUSHD_PEERS_STORE"

// StartSingleJetStream runs one server whose stream republishes each event once it is synced.
func StartSingleJetStream(b *testing.B) *crowd.Server {
	b.Helper()
	p, addrs := proc.StartChild(b, "nats", storeVariable+"="+b.TempDir())
	_, err := ConnectJetStream(b, addrs.Publish).CreateStream(b.Context(), jetstream.StreamConfig{
		Name: "S", Subjects: []string{"in.*"}, Storage: jetstream.FileStorage,
		RePublish: &jetstream.RePublish{Source: "in.*", Destination: "bench.{{wildcard(1)}}"},
	})
	rig.Must(b, err)
	return NATSServer(p, rig.JetStreamAlways, addrs, func(topic int) string { return fmt.Sprintf("in.%d acks", topic) })
}

// NATSServer describes how to speak to nats-server. target returns the subject of a publish, and that of its reply if it
// needs one.
func NATSServer(p *proc.Process, name string, addrs proc.ChildAddrs, target func(topic int) string) *crowd.Server {
	return &crowd.Server{
		Process: p, Name: name, Addr: addrs.Clients,
		Open: func(crowd.Kind, int, string) []byte { return crowd.Upgrade("/", "") },
		Hello: func(topic int, _ string) []byte {
			commands := fmt.Sprintf("CONNECT {\"verbose\":false}\r\nSUB %s 1\r\nPING\r\n", crowd.TopicName(topic))
			return crowd.AppendFrame(nil, crowd.OpText+1, []byte(commands))
		},
		Welcome: map[crowd.Kind]string{crowd.WebSocket: "PONG"},
		Publish: crowd.Publishing{
			Addr: addrs.Publish, Open: []byte("CONNECT {\"verbose\":false}\r\nSUB acks 1\r\nPING\r\n"), Opened: "PONG", Refused: "-ERR",
			AppendAll: func(dst []byte, topics []int, events [][]byte) []byte {
				for i, e := range events {
					dst = append(append(dst, "PUB "...), target(topics[i])...)
					dst = append(strconv.AppendInt(append(dst, ' '), int64(len(e)), 10), "\r\n"...)
					dst = append(append(dst, e...), "\r\n"...)
				}
				return dst
			},
		},
	}
}

// acceptWebSockets makes a server accept WebSockets at an address, and never ping them during a benchmark. Whatever
// PingInterval says, nats-server would ping each client 2 s after it connects, while its CPU is measured.
func acceptWebSockets(o *natsserver.Options, host string, port int) {
	o.Websocket = natsserver.WebsocketOpts{Host: host, Port: port, NoTLS: true}
	o.PingInterval, o.DisableShortFirstPing = time.Hour, true
}

func singleNATSOptions() *natsserver.Options {
	o := &natsserver.Options{Host: "127.0.0.1", Port: natsserver.RANDOM_PORT, NoSigs: true, NoLog: true, WriteDeadline: time.Minute}
	acceptWebSockets(o, o.Host, natsserver.RANDOM_PORT)
	return o
}

// ServeNATS is the child that is a single nats-server.
func ServeNATS() (proc.ChildAddrs, error) {
	o := singleNATSOptions()
	if dir := os.Getenv(storeVariable); dir != "" {
		o.JetStream, o.StoreDir, o.SyncAlways = true, dir, true
	}
	s, err := natsserver.NewServer(o)
	if err != nil {
		return proc.ChildAddrs{}, err
	}
	go s.Start()
	if !s.ReadyForConnections(time.Minute) {
		return proc.ChildAddrs{}, errors.New("nats-server does not accept connections")
	}
	return proc.ChildAddrs{Clients: strings.TrimPrefix(s.WebsocketURL(), "ws://"), Publish: s.Addr().String()}, nil
}
