package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/hashicorp/memberlist"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/cluster/peer"
	"github.com/pushd/pushd/cluster/placement"
	"github.com/pushd/pushd/cmd/pushd/internal/clock"
	"github.com/pushd/pushd/protocol/input"
	"github.com/pushd/pushd/raftstore"
)

// Machine replaces the operating system's network, disk and clock. Simulations
// of whole clusters run on one in memory.
type Machine struct {
	Listen    func(addr string) (net.Listener, error)
	Dial      func(ctx context.Context, addr string) (net.Conn, error)
	Transport memberlist.Transport

	Endpoints http.RoundTripper        // of webhooks
	Store     func(*raftstore.Options) // changes how the log is stored
	Broker    func(*broker.Options)    // changes how the partitions are stored
	Sync      func(*os.File) error     // replaces the syncs of the data directory

	Clocks    clock.Machine  // zero: this machine's
	Protocols peer.Protocols // stands in for another release; zero means this one
}

// clocks returns this machine's clocks.
func (c *Config) clocks() clock.Machine {
	if c.Machine.Clocks.Wall == nil {
		return clock.Host()
	}
	return c.Machine.Clocks
}

// checkHost validates the settings that fit the node to its host.
func (c *Config) checkHost() error {
	if c.Bootstrap && c.Role == placement.RoleEdge {
		return &ConfigError{"bootstrap", "an edge node stores no data and cannot bootstrap a cluster; set it on a full node"}
	}
	if c.HealthAddr != "" {
		if err := checkAddr(c.HealthAddr); err != nil {
			return &ConfigError{"health-addr", err.Error()}
		}
		if !strings.HasSuffix(c.HealthAddr, ":0") && slices.Contains([]string{c.ClientAddr, c.PeerAddr, c.GossipAddr}, c.HealthAddr) {
			return &ConfigError{"health-addr", c.HealthAddr + " is the address of another listener of this node; choose a separate port, such as 7343"}
		}
	}
	if _, err := c.socketMode(); err != nil {
		return err
	}
	return c.checkAdvertised()
}

// hostName matches DNS names. The last label is not numeric, which rules out mistyped IP addresses and bare ports.
var hostName = regexp.MustCompile(`^([\w-]{1,63}\.)*[\w-]{0,62}[A-Za-z][\w-]{0,62}\.?$`)

func (c *Config) checkAdvertised() error {
	if c.advertised() == "" {
		return nil
	}
	host, portText, _ := net.SplitHostPort(c.advertised())
	port, err := strconv.ParseUint(portText, 10, 16)
	switch ip := net.ParseIP(host); {
	case err != nil || ip == nil && !hostName.MatchString(host):
		return &ConfigError{"advertise-addr", fmt.Sprintf("%q is not HOST or HOST:PORT, such as 10.0.0.1 or 10.0.0.1:7342%s", c.AdvertiseAddr, bracketHint(c.AdvertiseAddr))}
	case ip.IsUnspecified() || ip.IsMulticast():
		return &ConfigError{"advertise-addr", fmt.Sprintf("other nodes cannot connect to %s; use an address of this host, such as 10.0.0.1", host)}
	case port != 0 && strings.HasSuffix(c.GossipAddr, ":0"):
		return &ConfigError{"advertise-addr", "a published port requires a fixed port in --gossip-addr"}
	}
	return nil
}

// bracketed returns [HOST]:PORT for an IPv6 address that seems to be followed by a port without brackets, or "".
// Shorter numbers are more likely a part of the address.
func bracketed(addr string) string {
	addr = input.Trim(addr)
	i := strings.LastIndexByte(addr, ':')
	host, port := addr[:max(i, 0)], addr[i+1:]
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n < 1000 || !strings.Contains(host, ":") || net.ParseIP(host) == nil {
		return ""
	}
	return net.JoinHostPort(host, port)
}

// bracketHint continues an error about an address.
func bracketHint(addr string) string {
	if meant := bracketed(addr); meant != "" {
		return "; write an IPv6 address in brackets, as in " + meant
	}
	return ""
}

// advertised returns AdvertiseAddr as host:port, with port 0 if it has none.
func (c *Config) advertised() string {
	addr := input.Trim(c.AdvertiseAddr)
	if _, _, err := net.SplitHostPort(addr); err == nil || addr == "" {
		return addr
	}
	return net.JoinHostPort(strings.Trim(addr, "[]"), "0")
}

func (c *Config) listen(addr, flag string) (net.Listener, error) {
	if c.Machine.Listen != nil {
		return c.Machine.Listen(addr)
	}
	return listen(addr, flag)
}

func listen(addr, flag string) (net.Listener, error) {
	var plain net.ListenConfig
	plain.SetMultipathTCP(false) // depending on the kernel, MPTCP sockets drop or refuse TCP options
	l, err := plain.Listen(context.Background(), "tcp", addr)
	if errors.Is(err, syscall.EADDRINUSE) {
		if flag != "health-addr" { // which has no default port to offset
			flag += " or --port-offset"
		}
		return nil, fmt.Errorf("%s is in use by another process; stop that one, or choose another with --%s", addr, flag)
	}
	if err != nil {
		return nil, fmt.Errorf("--%s: %w", flag, err)
	}
	return l, nil
}
