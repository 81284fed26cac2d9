package harness

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"sync"
	"testing"
)

// crowd is many readers of one node.
type crowd struct {
	conns   []net.Conn
	In      []*bufio.Reader
	Readers sync.WaitGroup
}

// headers by which a reader says how it wants to read.
var headers = map[string]string{
	"websocket": "Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n",
	"sse":       "Accept: text/event-stream\r\n",
}

// GatherBy connects n readers of a kind, each with its query.
func GatherBy(b testing.TB, node *Process, kind string, n int, query func(i int) string) *crowd {
	b.Helper()
	c := &crowd{}
	b.Cleanup(c.leave)
	for i := range n {
		conn, err := net.Dial("tcp", node.Client)
		if err != nil {
			b.Fatal(err)
		}
		c.conns, c.In = append(c.conns, conn), append(c.In, bufio.NewReaderSize(conn, 512))
		fmt.Fprintf(conn, "GET /v1/events?%s HTTP/1.1\r\nHost: x\r\n%s\r\n", query(i), headers[kind])
	}
	for _, in := range c.In {
		resp, err := http.ReadResponse(in, nil)
		if err != nil || resp.StatusCode >= http.StatusBadRequest {
			b.Fatalf("%s: got %v, %v", kind, resp, err)
		}
	}
	return c
}

func (c *crowd) leave() {
	for _, conn := range c.conns {
		_ = conn.Close()
	}
	c.Readers.Wait()
}
