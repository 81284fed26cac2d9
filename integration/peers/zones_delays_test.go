package peers

import (
	"net"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/lag"
)

// zones are the delays that are added to the nodes of a cluster. Its clients have none.
type zones struct{ roundTrip, sync time.Duration }

// loopback adds no delays.
var loopback zones

// forwardingHost is another address of the loopback interface, at which a node's ports have the delay.
const forwardingHost = "127.0.0.2"

// startProcess runs a node whose syncs have the delay.
func (z zones) startProcess(b *testing.B, env []string, name string, args ...string) *process {
	b.Helper()
	cmd := exec.Command(name, args...)
	cmd.Env = append(append(os.Environ(), "PUSHD_FOUND_AFTER=0s"), env...)
	if z == loopback {
		return run(b, cmd, cmd.Start)
	}
	syncs := new(lag.Syncs)
	syncs.SetDelay(z.sync)
	return run(b, cmd, func() error { return syncs.Start(cmd) })
}

// forward returns the address at which other nodes are to reach a TCP listener.
func (z zones) forward(b *testing.B, addr string) string {
	b.Helper()
	if z == loopback {
		return addr
	}
	_, port, err := net.SplitHostPort(addr)
	must(b, err)
	return lag.Link{RoundTrip: z.roundTrip}.Forward(b, net.JoinHostPort(forwardingHost, port), addr)
}

// forwardGossip is forward for TCP and UDP. Packets carry no events, so they are not delayed.
func (z zones) forwardGossip(b *testing.B, addr string) string {
	b.Helper()
	public := z.forward(b, addr)
	target, err := net.ResolveUDPAddr("udp", addr)
	must(b, err)
	packets, err := net.ListenPacket("udp", public)
	must(b, err)
	b.Cleanup(func() { _ = packets.Close() })
	go func() {
		for packet := make([]byte, 64<<10); ; {
			n, _, err := packets.ReadFrom(packet)
			if err != nil {
				return
			}
			_, _ = packets.WriteTo(packet[:n], target) // gossip tolerates a loss
		}
	}()
	return public
}
