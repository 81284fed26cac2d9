package peers

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"testing"
)

// childVariable names the peer that a process of this binary is to be.
const childVariable = "PUSHD_PEERS_SERVE"

// child is a peer that this binary serves: it gives its addresses, and serves
// until its process ends.
type child func() (childAddrs, error)

// childAddrs is what a child prints first.
type childAddrs struct{ Clients, Publish string }

var children = map[string]child{"centrifuge": serveCentrifuge, "nats": serveNATS, "endpoints": serveEndpoints, "bare": serveBare}

// serveChild runs until its standard input ends, which it does with the process
// that started it.
func serveChild(name string) int {
	addrs, err := children[name]()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	_ = json.NewEncoder(os.Stdout).Encode(addrs)
	_, _ = io.Copy(io.Discard, os.Stdin)
	return 0
}

// startChild runs a peer in a process of its own, on the servers' CPU.
func startChild(b *testing.B, name string, env ...string) (*process, childAddrs) {
	b.Helper()
	p := startPinned(b, append(env, childVariable+"="+name), os.Args[0])
	var addrs childAddrs
	if err := json.NewDecoder(p.stdout).Decode(&addrs); err != nil {
		b.Fatalf("%s: %v", name, err)
	}
	return p, addrs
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
func lines(addr string) publishing {
	return publishing{addr: addr, appendAll: func(dst []byte, topics []int, events [][]byte) []byte {
		for i, e := range events {
			dst = append(append(dst, topicName(topics[i])...), ' ')
			dst = append(append(dst, e...), '\n')
		}
		return dst
	}}
}
