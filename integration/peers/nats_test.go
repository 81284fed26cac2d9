package peers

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
)

// natsCore is nats-server with WebSockets and without JetStream: nothing is
// stored.
func natsCore() peer {
	return peer{name: "NATS", start: func(b *testing.B) *server {
		p, addrs := startChild(b, "nats")
		return natsServer(p, "NATS", addrs, topicName)
	}}
}

// storeVariable names the directory in which nats-server runs JetStream, and syncs each event.
const storeVariable = "PUSHD_PEERS_STORE"

// startSingleJetStream runs one server whose stream republishes each event once it is synced.
func startSingleJetStream(b *testing.B) *server {
	b.Helper()
	p, addrs := startChild(b, "nats", storeVariable+"="+b.TempDir())
	_, err := connectJetStream(b, addrs.Publish).CreateStream(b.Context(), jetstream.StreamConfig{
		Name: "S", Subjects: []string{"in.*"}, Storage: jetstream.FileStorage,
		RePublish: &jetstream.RePublish{Source: "in.*", Destination: "bench.{{wildcard(1)}}"},
	})
	must(b, err)
	return natsServer(p, jetStreamAlways, addrs, func(topic int) string { return fmt.Sprintf("in.%d acks", topic) })
}

// natsServer describes how to speak to nats-server. target returns the subject of a publish, and that of its reply if it
// needs one.
func natsServer(p *process, name string, addrs childAddrs, target func(topic int) string) *server {
	return &server{
		process: p, name: name, addr: addrs.Clients,
		open: func(kind, int, string) []byte { return upgrade("/", "") },
		hello: func(topic int, _ string) []byte {
			commands := fmt.Sprintf("CONNECT {\"verbose\":false}\r\nSUB %s 1\r\nPING\r\n", topicName(topic))
			return appendFrame(nil, opText+1, []byte(commands))
		},
		welcome: map[kind]string{webSocket: "PONG"},
		publish: publishing{
			addr: addrs.Publish, open: []byte("CONNECT {\"verbose\":false}\r\nSUB acks 1\r\nPING\r\n"), opened: "PONG", refused: "-ERR",
			appendAll: func(dst []byte, topics []int, events [][]byte) []byte {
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

func serveNATS() (childAddrs, error) {
	o := singleNATSOptions()
	if dir := os.Getenv(storeVariable); dir != "" {
		o.JetStream, o.StoreDir, o.SyncAlways = true, dir, true
	}
	s, err := natsserver.NewServer(o)
	if err != nil {
		return childAddrs{}, err
	}
	go s.Start()
	if !s.ReadyForConnections(time.Minute) {
		return childAddrs{}, errors.New("nats-server does not accept connections")
	}
	return childAddrs{Clients: strings.TrimPrefix(s.WebsocketURL(), "ws://"), Publish: s.Addr().String()}, nil
}
