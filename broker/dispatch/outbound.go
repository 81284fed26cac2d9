package dispatch

import (
	"fmt"
	"net/http"
	"time"

	"github.com/pushd/pushd/broker/internal/egress"
	"github.com/pushd/pushd/broker/internal/progress"
	"github.com/pushd/pushd/broker/internal/sender"
	"github.com/pushd/pushd/protocol/input"
)

// ErrNoConnection says that [Dispatcher.Transport] did not send a request, because all of [Options.Connections] stayed in use.
var ErrNoConnection = egress.ErrBusy

// CheckAllowHosts returns an error unless the list is a valid [Options.AllowHosts].
func CheckAllowHosts(list []string) error {
	_, err := egress.ParseAllowList(list)
	return err
}

// CheckProxy returns an error unless text is a valid [Options.Proxy]. The error does not contain the password.
func CheckProxy(text string) error { return egress.CheckProxy(text) }

// Transport returns the transport of webhooks without an owner, for other requests that follow their rules: the address
// guard, the allow list, the proxy and the TLS settings. It follows no redirects. The caller checks the URL's scheme, sets
// a deadline and limits and closes the response's body. [Dispatcher.Close] closes its idle connections.
func (d *Dispatcher) Transport() http.RoundTripper { return d.sender.Transport() }

// CheckURL returns a [protocol.BadRequest] error unless a webhook without an owner may have a URL. Its text begins with "url: ".
func (d *Dispatcher) CheckURL(text string) error { return d.sender.CheckURL(text, "") }

// RetryAfter returns the delay that a response asks for, at most 24 hours, or 0 if it asks for none.
func RetryAfter(h http.Header, now time.Time) time.Duration {
	return sender.ParseRetryAfter(h.Get("Retry-After"), now)
}

// Backoff returns how long a webhook or consumer waits after a number of failed attempts, without jitter.
func Backoff(attempts int) time.Duration { return progress.Backoff(attempts) }

// CheckOrigin returns an error unless name is a valid [Options.Origin].
func CheckOrigin(name string) error {
	if name = input.Trim(name); name != "" && !egress.IsDNSName(name) {
		return fmt.Errorf("%q is not a DNS name; write it in ASCII without a scheme or port, as in events.example.com", sender.Shorten(name, 64))
	}
	return nil
}

// A Format encodes requests for the receivers of another protocol.
type Format = sender.Format
