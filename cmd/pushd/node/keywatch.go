package node

import (
	"context"
	"slices"
	"time"

	"github.com/pushd/pushd/protocol/input"
)

// Reload applies those settings of cfg that a running node can change:
// ReplaceAfter, DrainTimeout, PusherApps and Sources. It also reads the file of cluster keys again.
// Certificates and clients' keys are read whenever their files change.
func (n *Node) Reload(cfg Config) {
	cfg = cfg.withDefaults()
	n.reloaded.Store(&cfg)
	n.pusher.SetApps(cfg.PusherApps)
	n.sources.SetSources(cfg.Sources)
	select {
	case n.readKeys <- struct{}{}:
	default:
	}
}

// reloadable returns the settings that Reload may have changed.
func (n *Node) reloadable() *Config {
	if cfg := n.reloaded.Load(); cfg != nil {
		return cfg
	}
	return &n.cfg
}

// watchKeys applies changes of the file of cluster keys: within seconds, or at
// once after Reload.
func (n *Node) watchKeys(ctx context.Context) {
	var watcher input.Watcher
	tick := time.NewTicker(keyFilePeriod)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.readKeys:
		case <-tick.C:
		}
		if err := watcher.Poll(n.takeKeys, n.cfg.ClusterKeyFile); err != nil {
			n.log.Error("cluster keys not changed; the old ones stay in use until the file is valid", "err", err)
		}
	}
}

func (n *Node) takeKeys() error {
	keys, err := n.cfg.keys()
	if err != nil {
		return err
	}
	before := n.fingerprints()
	if slices.Equal(keys.Fingerprints(), before) {
		return nil
	}
	secure, err := keys.TLS()
	if err != nil {
		return err
	}
	if err := n.gossip.SetKeys(keys); err != nil {
		return err
	}
	n.link.SetTLS(secure)
	n.keys.Store(&keys)
	n.log.Info("cluster keys changed", "used", keys.Fingerprints()[0], "accepted", keys.Fingerprints(), "before", before)
	return nil
}

// fingerprints name the keys in use, none if there are none.
func (n *Node) fingerprints() []string {
	if keys := n.keys.Load(); keys != nil {
		return keys.Fingerprints()
	}
	return nil
}
