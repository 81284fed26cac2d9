package harness

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"syscall"

	"github.com/pushd/pushd/cmd/pushd/node"
)

// configVariable holds the [node.Config] of a node that this test binary is to be.
const configVariable = "PUSHD_TEST_CONFIG"

// serveNode runs such a node. It answers each line of its input with how many
// objects it has allocated.
func serveNode(config string) int {
	var c node.Config
	if err := json.Unmarshal([]byte(config), &c); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 2
	}
	go func() {
		for in := bufio.NewScanner(os.Stdin); in.Scan(); {
			var m runtime.MemStats
			runtime.ReadMemStats(&m)
			fmt.Println(m.Mallocs)
		}
	}()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	defer stop()
	c.Log = slog.New(slog.NewJSONHandler(os.Stderr, nil))
	if err := node.Run(ctx, c, nil); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

// configured is this binary as a node with the process's config.
func (p *Process) configured() *exec.Cmd {
	p.T.Helper()
	c := *p.Config
	c.NodeName, c.DataDir, c.ClientAddr, c.PeerAddr, c.GossipAddr = p.Name, p.Dir, p.Client, p.Peer, p.Gossip
	c.InsecureCluster = !p.Strict
	if len(p.Args) > 1 { // join ADDR
		c.Join = p.Args[1:]
	}
	text, err := json.Marshal(c)
	if err != nil {
		p.T.Fatal(err)
	}
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), configVariable+"="+string(text))
	return cmd
}
