package proc

import (
	"net"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/lag"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// Zones are the delays that are added to the nodes of a cluster. Its clients have none.
type Zones struct{ RoundTrip, Sync time.Duration }

// Loopback adds no delays.
var Loopback Zones

// forwardingHost is another address of the loopback interface, at which a node's ports have the delay.
const forwardingHost = "127.0.0.2"

// Start runs a node whose syncs have the delay.
func (z Zones) Start(b *testing.B, env []string, name string, args ...string) *Process {
	b.Helper()
	cmd := exec.Command(name, args...)
	cmd.Env = append(append(os.Environ(), "PUSHD_FOUND_AFTER=0s"), env...)
	if z == Loopback {
		return run(b, cmd, cmd.Start)
	}
	syncs := new(lag.Syncs)
	syncs.SetDelay(z.Sync)
	return run(b, cmd, func() error { return syncs.Start(cmd) })
}

// Forward returns the address at which other nodes are to reach a TCP listener.
func (z Zones) Forward(b *testing.B, addr string) string {
	b.Helper()
	if z == Loopback {
		return addr
	}
	_, port, err := net.SplitHostPort(addr)
	rig.Must(b, err)
	return lag.Link{RoundTrip: z.RoundTrip}.Forward(b, net.JoinHostPort(forwardingHost, port), addr)
}

// ForwardGossip is Forward for TCP and UDP. Packets carry no events, so they are not delayed.
func (z Zones) ForwardGossip(b *testing.B, addr string) string {
	b.Helper()
	public := z.Forward(b, addr)
	target, err := net.ResolveUDPAddr("udp", addr)
	rig.Must(b, err)
	packets, err := net.ListenPacket("udp", public)
	rig.Must(b, err)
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
