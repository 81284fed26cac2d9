package node

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/pushd/pushd/cmd/pushd/internal/webpush"
	"github.com/pushd/pushd/protocol/input"
)

// webPush returns the settings of Web Push. The key is nil if it is off.
func (c *Config) webPush() (o webpush.Options, err error) {
	if o.Hosts, err = webpush.ParseHosts(c.WebPushAllowHosts); err != nil {
		return o, &ConfigError{"webpush-allow-host", err.Error()}
	}
	if o.Subject = c.WebPushSubject; o.Subject != "" {
		if err := webpush.CheckSubject(o.Subject); err != nil {
			return o, &ConfigError{"webpush-subject", err.Error()}
		}
	}
	if c.WebPushKeyFile == "" {
		return o, nil
	}
	file, err := input.ReadBytes(c.WebPushKeyFile)
	if err != nil {
		return o, &ConfigError{"webpush-key-file", err.Error()}
	}
	if o.Key, err = webpush.ParseKey(file); err != nil {
		return o, &ConfigError{"webpush-key-file", c.WebPushKeyFile + ": " + err.Error()}
	}
	if o.Subject == "" {
		return o, &ConfigError{"webpush-subject", "required with --webpush-key-file: an address at which push services can contact you, such as mailto:ops@example.com"}
	}
	return o, nil
}

// openWebPush starts the workers of Web Push, if the node has a key.
func (n *Node) openWebPush() error {
	o, err := n.cfg.webPush()
	if err != nil || o.Key == nil {
		return err
	}
	o.Worker, o.Optional, o.Log = n.cfg.NodeName, n.cfg.webPushOptional, n.log
	o.Broker, o.Webhooks, o.Catalog, o.Policies = n.broker, n.webhooks, n.catalog, policies{n}
	o.Now = n.clock.Now
	o.RequireTime = func() error {
		_, err := n.control.Now()
		return err
	}
	n.push = webpush.Start(o)
	return nil
}

// drainWebPush hands this node's leases to the other nodes.
func (n *Node) drainWebPush(ctx context.Context) {
	if n.push != nil {
		n.push.Drain(ctx)
	}
}

// offerWebPush gives a development cluster what its settings lack for Web Push. The key is created in dir.
func offerWebPush(c *Config, dir string) error {
	if c.WebPushSubject == "" {
		c.WebPushSubject = "mailto:dev@example.com"
	}
	if c.WebPushKeyFile != "" {
		return nil
	}
	key, err := webpush.NewKeyText()
	if err == nil {
		c.WebPushKeyFile, c.webPushOptional = filepath.Join(dir, "webpush.key"), true
		err = os.WriteFile(c.WebPushKeyFile, []byte(key+"\n"), 0o600)
	}
	if err != nil {
		return fmt.Errorf("create a key for Web Push: %w", err)
	}
	return nil
}
