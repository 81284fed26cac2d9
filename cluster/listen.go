package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"

	"github.com/hashicorp/memberlist"
)

// check refuses options that do not fit into the gossiped metadata.
func (o *Options) check() error {
	for _, field := range []struct {
		name, value string
		most        int
	}{
		{"node id", o.ID, maxIDBytes},
		{"node name", o.Name, maxNameBytes},
		{"cluster id", o.ClusterID, maxClusterIDBytes},
		{"role", o.Role, maxRoleBytes},
		{"zone", o.Zone, maxNameBytes},
		{"version", o.Version, maxNameBytes},
		{"client address", o.ClientAddr, maxAddrBytes},
		{"peer address", o.PeerAddr, maxAddrBytes},
	} {
		if len(field.value) > field.most {
			return fmt.Errorf("the %s has %d bytes, at most %d", field.name, len(field.value), field.most)
		}
	}
	if o.ID == "" || o.Name == "" {
		return errors.New("a node needs an id and a name")
	}
	for _, seed := range o.Seeds {
		if _, _, err := net.SplitHostPort(seed); err != nil {
			return fmt.Errorf("invalid gossip address %q in the join list: expected host:port", seed)
		}
	}
	return nil
}

// listen starts memberlist.
func (c *Cluster) listen(ctx context.Context) error {
	config, err := c.config()
	if err == nil && config.Transport == nil {
		err = c.bind(ctx, config)
	}
	if err != nil {
		return err
	}
	c.list, err = memberlist.Create(config)
	if err != nil {
		if strings.Contains(err.Error(), "address already in use") {
			return fmt.Errorf("%w: %s; stop the process that has it, or choose another with --gossip-addr or --port-offset", ErrAddressInUse, c.options.GossipAddr)
		}
		return fmt.Errorf("start gossip at %s: %w", c.options.GossipAddr, err)
	}
	own := c.list.LocalNode().Address() // takes the lock under which callbacks take c.mu
	c.mu.Lock()
	defer c.mu.Unlock()
	c.self.GossipAddr = own
	c.self.completeAddrs()
	return nil
}

// config returns memberlist's settings. Measured with them: a death is seen in
// 2 to 4 s, and bursts of joins converge in about 1 s.
func (c *Cluster) config() (*memberlist.Config, error) {
	m := memberlist.DefaultLANConfig()
	m.Name = c.options.ID // never the human name: memberlist lets a second one "join" and see only itself
	m.ProbeInterval, m.ProbeTimeout = probeInterval, probeTimeout
	m.SuspicionMult, m.SuspicionMaxTimeoutMult = suspicionMult, suspicionMax
	m.GossipInterval, m.RetransmitMult, m.PushPullInterval = gossipInterval, retransmitMult, pushPull
	m.TCPTimeout = streamTimeout
	m.EnableCompression = false
	m.DeadNodeReclaimTime = reclaim
	m.LogOutput = logWriter{c}
	d := delegate{c}
	m.Delegate, m.Events, m.Conflict, m.Merge, m.Alive = d, d, d, d, d
	m.Ping = &c.udp
	if len(c.options.Keys) > 0 {
		keyring, err := c.options.Keys.GossipKeyring()
		if err != nil {
			return nil, err
		}
		m.Keyring, c.keyring = keyring, keyring
	}
	m.Transport = c.options.Transport
	return m, nil
}

// bind sets the addresses that the node listens on and advertises. It runs before gossip starts.
func (c *Cluster) bind(ctx context.Context, m *memberlist.Config) error {
	at, err := net.ResolveUDPAddr("udp", c.options.GossipAddr)
	if err != nil {
		return fmt.Errorf("gossip address %q: %w", c.options.GossipAddr, err)
	}
	c.bound = netip.AddrPortFrom(cmp.Or(at.AddrPort().Addr().Unmap().WithZone(""), netip.IPv4Unspecified()), uint16(at.Port))
	a := advertiser{c.options.host, c.log, c.bound}
	advertised, err := a.choose(ctx, &c.options, c.lastKnown())
	if err != nil {
		return err
	}
	a.warnOfLoopback(&c.options, advertised)
	m.BindAddr, m.BindPort = c.bound.Addr().String(), at.Port
	m.AdvertiseAddr, m.AdvertisePort = advertised.Addr().String(), int(advertised.Port())
	c.self.ClientAddr, _ = a.translate(c.self.ClientAddr, advertised) // informational: no node connects to it
	c.self.PeerAddr, err = a.translate(c.self.PeerAddr, advertised)
	return err
}

// logWriter passes memberlist's log on at level debug. What an operator needs
// is logged from the events.
type logWriter struct{ c *Cluster }

func (w logWriter) Write(line []byte) (int, error) {
	w.c.log.Debug("gossip", "text", strings.TrimSpace(string(line)))
	w.c.hearPing(string(line))
	w.c.hearFallback(string(line))
	return len(line), nil
}
