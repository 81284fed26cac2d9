package simulation

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/pushd/pushd/cmd/pushd/node"
)

// dialFirst connects to a port of the first machine.
func dialFirst(s *sim, port string) net.Conn {
	s.Helper()
	conn, err := s.net.Dial(s.Context(), host(3), host(0)+":"+port)
	if err != nil {
		s.Fatal(err)
	}
	return conn
}

// wantHealthStatus requests paths from the health listener, each after prefix.
func wantHealthStatus(s *sim, prefix string, want map[string]int) {
	s.Helper()
	for path, status := range want {
		conn := dialFirst(s, "7343")
		_, _ = fmt.Fprintf(conn, "%sGET %s HTTP/1.1\r\nHost: pod\r\n\r\n", prefix, path)
		if resp, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil || resp.StatusCode != status {
			s.Errorf("%q GET %s: got %+v, %v; want %d", prefix, path, resp, err, status)
		}
		_ = conn.Close()
	}
}

func TestTheHealthListenerServesOnlyProbesAndIgnoresClientLimits(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		n := startAdjusted(s, 0, func(c *Config) { c.HealthAddr, c.Limits.Connections = host(0)+":7343", 1 })
		s.within(time.Minute, "ready", func() bool { return n.CheckReady() == nil })
		defer dialFirst(s, "7340").Close()
		for _, prefix := range []string{"", "PROXY TCP4 10.0.0.9 10.0.0.1 1 2\r\n", "\r\n\r\n\x00\r\nQUIT\n\x20\x00\x00\x00"} {
			wantHealthStatus(s, prefix, map[string]int{"/livez": 200, "/readyz": 200, "/startupz": 200, "/v1/cluster": 404, "/debug/config": 404})
		}
		n.SetStopBegan(time.Now())
		wantHealthStatus(s, "", map[string]int{"/livez": 200, "/readyz": 503})
	})
}

func TestAStartingNodeIsLiveButNotReady(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		cfg := s.config(0, host(0), "", nil)
		cfg.HealthAddr = host(0) + ":7343"
		connections, closePort, err := node.OpenHealthPort(cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer closePort()
		for range connections { // silent connections time out
			defer dialFirst(s, "7343").Close()
		}
		wantHealthStatus(s, "", map[string]int{"/livez": 200, "/readyz": 503, "/startupz": 503})
	})
}
