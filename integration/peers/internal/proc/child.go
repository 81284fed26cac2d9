package proc

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"testing"
)

// ChildVariable names the peer that a process of this binary is to be.
const ChildVariable = "PUSHD_PEERS_SERVE"

// Child is a peer that this binary serves: it gives its addresses, and serves
// until its process ends.
type Child func() (ChildAddrs, error)

// ChildAddrs is what a child prints first.
type ChildAddrs struct{ Clients, Publish string }

// ServeChild runs until its standard input ends, which it does with the process
// that started it.
func ServeChild(serve Child) int {
	addrs, err := serve()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	_ = json.NewEncoder(os.Stdout).Encode(addrs)
	_, _ = io.Copy(io.Discard, os.Stdin)
	return 0
}

// StartChild runs a peer in a process of its own, on the servers' CPU.
func StartChild(b *testing.B, name string, env ...string) (*Process, ChildAddrs) {
	b.Helper()
	p := StartPinned(b, append(env, ChildVariable+"="+name), os.Args[0])
	var addrs ChildAddrs
	if err := json.NewDecoder(p.Stdout).Decode(&addrs); err != nil {
		b.Fatalf("%s: %v", name, err)
	}
	return p, addrs
}
