package simulation

import (
	"bytes"
	"io"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/pushd/pushd/cmd/pushd/node"
	"github.com/pushd/pushd/edge/pusher"
)

// withPusherApp runs a test in a cluster of one partition that serves [node.DemoApp].
func withPusherApp(t *testing.T, test func(t *testing.T, s *sim, leader, follower int)) {
	t.Helper()
	inSim(t, func(t *testing.T, s *sim) {
		s.partitions = 1
		s.adjust = func(c *Config) { c.PusherApps = []pusher.App{node.DemoApp()} }
		s.found()
		leader := s.leader()
		test(t, s, leader, (leader+1)%simFounders)
	})
}

// subscribeToEmptyCache subscribes at a node to a cache channel that has no event, and returns the node's response, or
// why the connection has ended.
func (s *sim) subscribeToEmptyCache(i int) (response string, took time.Duration) {
	s.Helper()
	conn, err := s.net.Dial(s.Context(), "10.0.1.1", host(i)+":7340")
	if err != nil {
		s.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	buffered, _, err := ws.Dialer{}.Upgrade(conn, &url.URL{Host: host(i), Path: "/app/" + node.DemoApp().Key, RawQuery: "protocol=7"})
	if err != nil {
		s.Fatal(err)
	}
	socket := struct {
		io.Reader
		io.Writer
	}{conn, conn}
	if buffered != nil {
		socket.Reader = buffered
	}
	began := time.Now()
	err = wsutil.WriteClientText(socket, []byte(`{"event":"pusher:subscribe","data":{"channel":"cache-empty"}}`))
	for err == nil {
		var message []byte
		message, err = wsutil.ReadServerText(socket)
		if bytes.Contains(message, []byte("subscription_")) {
			return string(message), time.Since(began)
		}
	}
	return err.Error(), time.Since(began)
}

func TestAnEmptyCacheChannelIsSubscribedToThroughAnElection(t *testing.T) {
	for name, strike := range map[string]func(*sim, int){"crashed": (*sim).Crash, "frozen": (*sim).Freeze} {
		t.Run(name, func(t *testing.T) {
			withPusherApp(t, func(t *testing.T, s *sim, leader, follower int) {
				response, took := s.subscribeToEmptyCache(follower)
				if !strings.Contains(response, "subscription_succeeded") || took > 50*time.Millisecond {
					t.Errorf("before the fault: got %s after %v, want success at once", response, took)
				}
				strike(s, leader)
				response, _ = s.subscribeToEmptyCache(follower)
				if !strings.Contains(response, "subscription_succeeded") {
					t.Errorf("got %s, want success", response)
				}
			})
		})
	}
}

func TestAnEmptyCacheChannelIsRefusedInTimeWithoutAQuorum(t *testing.T) {
	withPusherApp(t, func(t *testing.T, s *sim, _, follower int) {
		s.net.Cut([]string{host(follower)}, s.others(follower))
		response, took := s.subscribeToEmptyCache(follower)
		if !strings.Contains(response, "temporarily unavailable") || took > 5*time.Second {
			t.Errorf("got %s after %v, want a refusal within 5 s", response, took)
		}
	})
}
