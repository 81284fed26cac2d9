package crowd

import (
	"bufio"
	"crypto/tls"
	"net/http"
	"testing"
	"time"
)

// TLS is idle WebSockets over TLS, which the crowd of plain sockets does not
// speak.
type TLS struct {
	b      *testing.B
	server *Server
	conns  []*tls.Conn
}

func NewTLS(b *testing.B, s *Server) *TLS { return &TLS{b: b, server: s} }

// Gather connects n more, one after the other.
func (c *TLS) Gather(n int) {
	c.b.Helper()
	config := &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS13}
	for range n {
		conn, err := tls.Dial("tcp", c.server.Addr, config)
		if err != nil {
			c.b.Fatal(err)
		}
		c.conns = append(c.conns, conn)
		_ = conn.SetDeadline(time.Now().Add(Patience))
		c.enter(conn)
	}
}

// enter opens the WebSocket, and subscribes.
func (c *TLS) enter(conn *tls.Conn) {
	c.b.Helper()
	if _, err := conn.Write(c.server.Open(WebSocket, 0, "")); err != nil {
		c.b.Fatal(err)
	}
	in := bufio.NewReaderSize(conn, 512)
	resp, err := http.ReadResponse(in, nil)
	if err != nil || resp.StatusCode != http.StatusSwitchingProtocols {
		c.b.Fatalf("%s over TLS: %v, %v", c.server.Name, resp, err)
	}
	if c.server.Hello == nil {
		return
	}
	if _, err := conn.Write(c.server.Hello(0, "")); err != nil {
		c.b.Fatal(err)
	}
	if _, err := in.ReadByte(); err != nil {
		c.b.Fatal(err)
	}
}

func (c *TLS) Leave() {
	for _, conn := range c.conns {
		_ = conn.NetConn().Close()
	}
}
