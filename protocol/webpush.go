package protocol

import "time"

// The names that Web Push uses.
const (
	WebPushConsumer      = "webpush"           // selects the events that are sent; an operator creates it
	WebPushRetryConsumer = "webpush-retry"     // repeats failed requests; pushd creates it
	WebPushDevicesPrefix = "$webpush.devices." // followed by a topic, the topic that stores its devices
	WebPushRetryPrefix   = "$webpush.retry."   // followed by a push service, the topic of its failed requests
)

// WebPushKey is the response to GET /v1/webpush.
type WebPushKey struct {
	PublicKey string `json:"public_key"` // the VAPID key in base64url: a browser's applicationServerKey
}

// PushSubscription is the JSON of a browser's PushSubscription, and the body of POST /v1/topics/{topic}/devices.
type PushSubscription struct {
	Endpoint string   `json:"endpoint"` // the URL at the browser's push service; treat it as a credential
	Keys     PushKeys `json:"keys"`
}

// PushKeys are the keys that messages to a browser are encrypted for (RFC 8291), in base64url.
type PushKeys struct {
	P256DH string `json:"p256dh"` // an uncompressed point on P-256
	Auth   string `json:"auth"`   // a secret of 16 bytes
}

// Device is a [PushSubscription] that is registered for a topic, without its endpoint and keys.
type Device struct {
	ID      string    `json:"id"`
	Service string    `json:"service"` // the endpoint's host
	Sub     string    `json:"sub"`     // of the credential that last registered it; "" without authentication
	Created time.Time `json:"created"` // of its first registration
}

// DeviceList is the response to GET /v1/topics/{topic}/devices, the least recently registered first.
type DeviceList struct {
	Devices []Device `json:"devices"`
}
