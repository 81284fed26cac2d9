package pushservice

import (
	"crypto/ecdh"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"net/http"
	"slices"
	"time"
)

// SecretPrefix begins the secret part of every endpoint. Text without it contains no endpoint.
const SecretPrefix = "endpoint-secret-"

// Message is one valid request to a device's endpoint.
type Message struct {
	Payload  string // decrypted; "" if the device is outside [Options.Sample]
	TTL      time.Duration
	Urgency  string
	Topic    string
	Received time.Time
	Status   int // of the response; 0 without one
}

func (m Message) accepted() bool {
	return m.Status >= http.StatusOK && m.Status < http.StatusMultipleChoices
}

// Device is a browser's push subscription.
type Device struct {
	Endpoint string
	P256DH   string // the public key, in base64url
	Auth     string // the authentication secret, in base64url

	service *Service
	key     *ecdh.PrivateKey
	auth    []byte
	sampled bool

	// The service's mutex guards what follows.
	response Response
	requests []Message
}

// Subscribe creates a device with new keys and a new endpoint.
func (s *Service) Subscribe() *Device {
	key, err := ecdh.P256().GenerateKey(rand.Reader)
	if err != nil {
		s.t.Fatalf("generate a device's key: %v", err)
	}
	auth, path := make([]byte, 16), "/push/"+SecretPrefix+rand.Text()
	_, _ = rand.Read(auth) // never fails
	encode := base64.RawURLEncoding.EncodeToString
	d := &Device{Endpoint: s.server.URL + path, P256DH: encode(key.PublicKey().Bytes()), Auth: encode(auth), service: s, key: key, auth: auth}
	s.mu.Lock()
	defer s.mu.Unlock()
	d.sampled = len(s.devices)%max(s.options.Sample, 1) == 0
	s.devices[path] = d
	return d
}

// JSON returns what a browser's PushSubscription.toJSON does.
func (d *Device) JSON() string {
	return fmt.Sprintf(`{"endpoint":%q,"expirationTime":null,"keys":{"p256dh":%q,"auth":%q}}`, d.Endpoint, d.P256DH, d.Auth)
}

// Respond sets the device's own response. With the zero value, that of its service applies.
func (d *Device) Respond(r Response) { d.service.set(&d.response, r) }

// Requests returns the valid requests to the device in order of arrival, whatever their response.
func (d *Device) Requests() []Message {
	d.service.mu.Lock()
	defer d.service.mu.Unlock()
	return slices.Clone(d.requests)
}

// Payloads returns the payloads of the accepted requests in order of arrival, with any repeats.
func (d *Device) Payloads() (payloads []string) {
	for _, m := range d.Requests() {
		if m.accepted() {
			payloads = append(payloads, m.Payload)
		}
	}
	return payloads
}
