package node

import "github.com/pushd/pushd/broker/dispatch"

// checkWebhooks validates the settings for outbound requests.
func (c Config) checkWebhooks() error {
	if err := dispatch.CheckProxy(c.WebhookProxy); err != nil {
		return &ConfigError{"webhook-proxy", err.Error()}
	}
	if err := dispatch.CheckOrigin(c.WebhookOrigin); err != nil {
		return &ConfigError{"webhook-origin", err.Error()}
	}
	if err := dispatch.CheckAllowHosts(c.WebhookAllowHosts); err != nil {
		return &ConfigError{"webhook-allow-host", err.Error()}
	}
	_, err := trustedEndpoints(c.WebhookCAFile)
	return err
}

// checkOutbound validates the settings of webhooks and of Web Push.
func (c Config) checkOutbound() error {
	if err := c.checkWebhooks(); err != nil {
		return err
	}
	_, err := c.webPush()
	return err
}
