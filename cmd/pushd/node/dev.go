package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/pushd/pushd/cluster/peer"
	"github.com/pushd/pushd/cluster/placement"
	"github.com/pushd/pushd/edge/pusher"
)

// DevConfig is a throw-away cluster in one process.
type DevConfig struct {
	Nodes   int       // 0 means 1
	Ports   int       // added to the default ports of the first node; each further one has 10 more
	Out     io.Writer // gets the lines to try
	Version string
	Program string       // what a person types for this program; "" means pushctl
	Log     *slog.Logger // nil discards

	// Settings apply to every node, except those that name one node, which apply to the first.
	// DataDir and Join are ignored. nil means [DevSettings].
	Settings *Config
	// Auth requires tokens and prints some. It generates a secret unless Settings name a key file.
	Auth bool
}

// DevSettings returns the defaults of a development cluster: webhooks may call any endpoint.
func DevSettings() Config {
	return Config{WebhookAllowPrivate: true, WebhookAllowHTTP: true, WebhookNoVerify: true}
}

const maxDevNodes = 9 // their ports lie 10 apart, below 7440

// RunDev runs the cluster until ctx ends, and removes its data.
func RunDev(ctx context.Context, cfg DevConfig) error {
	started := time.Now()
	cfg.Nodes = max(cfg.Nodes, 1)
	if cfg.Nodes > maxDevNodes {
		return &ConfigError{"n", fmt.Sprintf("%d nodes are too many for one process, at most %d", cfg.Nodes, maxDevNodes)}
	}
	dir, err := os.MkdirTemp("", "pushd-dev-")
	if err != nil {
		return fmt.Errorf("create a data directory: %w", err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	first := cfg.firstNode()
	if err := offerWebPush(&first, dir); err != nil {
		return err
	}
	var login devLogin
	if cfg.Auth {
		if login, err = newDevLogin(&first, dir); err != nil {
			return err
		}
	}
	if err := offerClusterKey(&first, dir); err != nil {
		return err
	}
	nodes, err := startDev(ctx, first, cfg.Nodes, dir)
	defer stopDev(nodes)
	if ctx.Err() != nil {
		return nil // asked to end before all were ready
	}
	if err != nil {
		return err
	}
	printDev(cfg, first, login, nodes, time.Since(started))
	return waitDev(ctx, nodes)
}

// firstNode returns the settings of the node that bootstraps the cluster.
func (cfg DevConfig) firstNode() Config {
	c := DevSettings()
	if cfg.Settings != nil {
		c = *cfg.Settings
	}
	c.NodeName, c.Join, c.Version, c.Log = cmp.Or(c.NodeName, "n1"), nil, cfg.Version, cfg.Log
	c.PortOffset, c.dev = c.PortOffset+cfg.Ports, true
	if cfg.servesDemoApp() {
		c.PusherApps = []pusher.App{DemoApp()}
	}
	return c
}

// offerClusterKey creates a cluster key in dir if the nodes need one to join each other.
func offerClusterKey(c *Config, dir string) error {
	if resolved := c.withDefaults(); !resolved.lacksClusterKey() {
		return nil
	}
	c.ClusterKeyFile = filepath.Join(dir, "cluster.key")
	if err := os.WriteFile(c.ClusterKeyFile, []byte(peer.NewKey()+"\n"), 0o600); err != nil {
		return fmt.Errorf("write the cluster key: %w", err)
	}
	return nil
}

func startDev(ctx context.Context, first Config, count int, dir string) (nodes []*Node, err error) {
	for i := range count {
		c, name := first, fmt.Sprintf("n%d", i+1)
		c.DataDir, c.PortOffset = filepath.Join(dir, name), first.PortOffset+10*i
		if i > 0 {
			c.NodeName, c.Join = name, []string{nodes[0].GossipAddr()}
			c.ClientAddr, c.PeerAddr, c.GossipAddr = furtherAddr(c.ClientAddr), furtherAddr(c.PeerAddr), furtherAddr(c.GossipAddr)
			c.AdvertiseAddr, c.HealthAddr, c.ClientSocket, c.ClientSocketMode = "", "", "", ""
		} else if count > 1 && c.Role == placement.RoleEdge {
			c.Role = "" // one node must store the events
		}
		n, err := Start(ctx, c)
		if err != nil {
			return nodes, fmt.Errorf("node %s: %w", name, err)
		}
		nodes = append(nodes, n)
	}
	for _, n := range nodes {
		if err := n.waitReady(ctx); err != nil {
			return nodes, err
		}
	}
	return nodes, nil
}

// furtherAddr returns the address of a node after the first: any free port if the first has port 0, and else "" for the default.
func furtherAddr(first string) string {
	if _, port, _ := net.SplitHostPort(first); port == "0" {
		return localPort(0)
	}
	return ""
}

// stopDev ends the nodes at once: there is nobody to hand over to.
func stopDev(nodes []*Node) {
	for _, n := range nodes {
		now, cancel := context.WithCancel(context.Background())
		cancel()
		n.Stop(now)
	}
}

func waitDev(ctx context.Context, nodes []*Node) error {
	failed := make(chan error, len(nodes))
	for _, n := range nodes {
		go func() {
			select {
			case err := <-n.fatal:
				failed <- err
			case <-ctx.Done():
				failed <- nil
			}
		}()
	}
	if err := <-failed; err != nil && !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

// servesDemoApp is false beyond loopback, because the app's credentials are published.
func (cfg DevConfig) servesDemoApp() bool {
	c := cfg.Settings
	return c == nil || len(c.PusherApps) == 0 && loopback(c.withDefaults().ClientAddr)
}

func DemoApp() pusher.App { return pusher.App{ID: "app-id", Key: "app-key", Secret: "app-secret"} }
