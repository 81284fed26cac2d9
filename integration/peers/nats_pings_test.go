package peers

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
)

func TestNATSDoesNotPingAWebSocketWhileItIsMeasured(t *testing.T) {
	const anyPort = "127.0.0.1:-1"
	edge := jetStreamNode{Name: "e1", Client: anyPort, Cluster: anyPort, WebSockets: anyPort}
	for name, options := range map[string]*natsserver.Options{"single server": singleNATSOptions(), "edge node": edge.options()} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			conn, received := subscribeToNATS(t, options)
			must(t, conn.SetDeadline(time.Now().Add(warm+tailSpan)))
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
	must(t, err)
	go s.Start()
	t.Cleanup(s.Shutdown)
	if !s.ReadyForConnections(time.Minute) {
		t.Fatal("nats-server does not accept connections")
	}
	peer := natsServer(nil, "NATS", childAddrs{Clients: strings.TrimPrefix(s.WebsocketURL(), "ws://")}, topicName)
	conn, err = net.Dial("tcp", peer.addr)
	must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	must(t, conn.SetDeadline(time.Now().Add(patience)))
	received = bufio.NewReader(conn)
	exchange := func(request []byte, lastWord string) {
		_, err := conn.Write(request)
		must(t, err)
		for line := ""; !strings.Contains(line, lastWord); {
			line, err = received.ReadString('\n')
			must(t, err)
		}
	}
	exchange(peer.open(webSocket, 0, ""), "INFO")
	exchange(peer.hello(0, ""), peer.welcome[webSocket])
	return conn, received
}
