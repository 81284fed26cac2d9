package client

import (
	"context"
	"net/http"
	"net/url"

	"github.com/pushd/pushd/protocol"
)

// WebPushKey returns the public VAPID key in base64url, which a browser needs to subscribe. It needs no token. The error
// is [protocol.NoSuchRoute] if the server has no key, as for the other calls of Web Push.
func (c *Client) WebPushKey(ctx context.Context) (string, error) {
	key, err := getJSON[protocol.WebPushKey](ctx, c, "/v1/webpush")
	return key.PublicKey, err
}

// RegisterDevice has a topic's events sent to a browser by Web Push. Registering it again is safe. It needs the push and
// sub permissions on the topic. The error is [protocol.Conflict] if the consumer webpush does not cover the topic.
func (c *Client) RegisterDevice(ctx context.Context, topic string, s protocol.PushSubscription) (protocol.Device, error) {
	return sendJSON[protocol.Device](ctx, c, http.MethodPost, devicesPath(topic), s)
}

// Devices lists a topic's devices, the least recently registered first. It needs the push permission on the topic.
func (c *Client) Devices(ctx context.Context, topic string) (protocol.DeviceList, error) {
	return getJSON[protocol.DeviceList](ctx, c, devicesPath(topic))
}

// DeleteDevice removes a device from a topic, and succeeds if it is absent. It needs the push permission on the topic.
func (c *Client) DeleteDevice(ctx context.Context, topic, id string) error {
	if id == "" || id == "." || id == ".." { // a proxy could turn the path into that of all devices, or of the topic
		return protocol.BadRequest.Errorf("%s is not the id of a device; DeleteDevices removes all of a topic's devices", protocol.Quote(id))
	}
	return c.Admin().delete(ctx, devicesPath(topic)+"/"+url.PathEscape(id))
}

// DeleteDevices removes all of a topic's devices, and erases their endpoints and keys. It needs the push permission on the topic.
func (c *Client) DeleteDevices(ctx context.Context, topic string) error {
	return c.Admin().delete(ctx, devicesPath(topic))
}

func devicesPath(topic string) string { return "/v1/topics/" + url.PathEscape(topic) + "/devices" }
