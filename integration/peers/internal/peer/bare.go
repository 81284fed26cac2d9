package peer

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/gobwas/ws"

	"github.com/pushd/pushd/integration/peers/internal/crowd"
	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

const (
	BareName        = "bare server"
	bareLogVariable = "PUSHD_PEERS_LOG"
	bareLogBytes    = 16 << 20
)

// StartBare runs a plain Go server that only reads events, writes and syncs them, and sends them.
func StartBare(b *testing.B) *crowd.Server {
	b.Helper()
	p, addrs := proc.StartChild(b, "bare", bareLogVariable+"="+filepath.Join(b.TempDir(), "log"))
	return &crowd.Server{
		Process: p, Name: BareName, Addr: addrs.Clients, Publish: lines(addrs.Publish),
		Open: func(_ crowd.Kind, topic int, _ string) []byte { return crowd.Upgrade("/"+crowd.TopicName(topic), "") },
	}
}

// bareServer has one publisher at a time, and one subscriber per topic.
type bareServer struct {
	log *os.File

	mu          sync.Mutex // guards subscribers
	subscribers map[string]net.Conn
}

// ServeBare is the child that [StartBare] runs.
func ServeBare() (proc.ChildAddrs, error) {
	log, err := os.Create(os.Getenv(bareLogVariable))
	if err != nil {
		return proc.ChildAddrs{}, err
	}
	s := &bareServer{log: log, subscribers: map[string]net.Conn{}}
	unfilled := rig.Overwrite(log, make([]byte, bareLogBytes), 0) // so that no sync has to allocate blocks
	clients, noClients := listenFor(s.subscribe)
	publish, noPublisher := listenFor(s.publish)
	return proc.ChildAddrs{Clients: clients, Publish: publish}, errors.Join(unfilled, noClients, noPublisher)
}

func (s *bareServer) subscribe(conn net.Conn) {
	defer conn.Close()
	r, err := http.ReadRequest(bufio.NewReader(conn))
	if err != nil {
		return
	}
	s.mu.Lock()
	s.subscribers[r.URL.Path[1:]] = conn
	s.mu.Unlock()
	_, _ = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols"+crowd.HeadEnd) // after an error, the read fails too
	_, _ = conn.Read(make([]byte, 1))                                             // until the subscriber leaves
}

// publish syncs all lines that have arrived at once.
func (s *bareServer) publish(conn net.Conn) {
	defer conn.Close()
	input := bufio.NewScanner(conn)
	input.Buffer(make([]byte, 1<<20), 0)
	input.Split(func(data []byte, _ bool) (int, []byte, error) {
		end := bytes.LastIndexByte(data, '\n') + 1
		if end == 0 {
			return 0, nil, nil
		}
		return end, data[:end], nil
	})
	var frame bytes.Buffer
	for at := 0; input.Scan(); at = (at + len(input.Bytes())) % bareLogBytes {
		err := rig.Overwrite(s.log, input.Bytes(), int64(at))
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			return
		}
		for line := range bytes.Lines(input.Bytes()) {
			topic, event, _ := bytes.Cut(line[:len(line)-1], []byte(" "))
			frame.Reset()
			_ = ws.WriteFrame(&frame, ws.NewTextFrame(event)) // a buffer returns no errors
			s.send(topic, frame.Bytes())
		}
	}
}

func (s *bareServer) send(topic, frame []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if conn := s.subscribers[string(topic)]; conn != nil {
		_, _ = conn.Write(frame) // the crowd notices a loss
	}
}

// listenFor serves each connection to a new port on a goroutine of its own.
func listenFor(serve func(net.Conn)) (addr string, err error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go serve(conn)
		}
	}()
	return l.Addr().String(), nil
}

// lines is publishing by a line for each event: its topic, a space and the event.
func lines(addr string) crowd.Publishing {
	return crowd.Publishing{Addr: addr, AppendAll: func(dst []byte, topics []int, events [][]byte) []byte {
		for i, e := range events {
			dst = append(append(dst, crowd.TopicName(topics[i])...), ' ')
			dst = append(append(dst, e...), '\n')
		}
		return dst
	}}
}
