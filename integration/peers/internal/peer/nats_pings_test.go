package peer

import (
	"bufio"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	natsserver "github.com/nats-io/nats-server/v2/server"

	"github.com/pushd/pushd/integration/peers/internal/crowd"
	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

func TestNATSDoesNotPingAWebSocketWhileItIsMeasured(t *testing.T) {
	const anyPort = "127.0.0.1:-1"
	edge := JetStreamNode{Name: "e1", Client: anyPort, Cluster: anyPort, WebSockets: anyPort}
	for name, options := range map[string]*natsserver.Options{"single server": singleNATSOptions(), "edge node": edge.options()} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			conn, received := subscribeToNATS(t, options)
			rig.Must(t, conn.SetDeadline(time.Now().Add(rig.Warm+rig.TailSpan)))
			got, err := io.ReadAll(received)
			if len(got) > 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("got %q and %v, want an open and silent connection", got, err)
			}
		})
	}
}

// subscribeToNATS starts a server, and subscribes as a crowd does. received has what follows the confirmation.
func subscribeToNATS(t *testing.T, options *natsserver.Options) (conn net.Conn, received *bufio.Reader) {
	t.Helper()
	s, err := natsserver.NewServer(options)
	rig.Must(t, err)
	go s.Start()
	t.Cleanup(s.Shutdown)
	if !s.ReadyForConnections(time.Minute) {
		t.Fatal("nats-server does not accept connections")
	}
	peer := NATSServer(nil, "NATS", proc.ChildAddrs{Clients: strings.TrimPrefix(s.WebsocketURL(), "ws://")}, crowd.TopicName)
	conn, err = net.Dial("tcp", peer.Addr)
	rig.Must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	rig.Must(t, conn.SetDeadline(time.Now().Add(crowd.Patience)))
	received = bufio.NewReader(conn)
	exchange := func(request []byte, lastWord string) {
		_, err := conn.Write(request)
		rig.Must(t, err)
		for line := ""; !strings.Contains(line, lastWord); {
			line, err = received.ReadString('\n')
			rig.Must(t, err)
		}
	}
	exchange(peer.Open(crowd.WebSocket, 0, ""), "INFO")
	exchange(peer.Hello(0, ""), peer.Welcome[crowd.WebSocket])
	return conn, received
}
