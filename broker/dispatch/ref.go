package dispatch

import (
	"context"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/pulls"
	"github.com/pushd/pushd/broker/internal/registration"
	"github.com/pushd/pushd/broker/internal/sender"
	"github.com/pushd/pushd/protocol"
)

// ref names the registration of an operation that webhooks and consumers share. A webhook's ref never finds a consumer,
// so the routes of webhooks cannot reach one by its id.
type ref struct {
	id       string
	consumer string // its name; "" for a webhook
}

func webhookRef(id string) ref { return ref{id: id} }

func consumerRef(w *catalog.Webhook) ref { return ref{id: w.ID, consumer: w.Pull.Name} }

// in returns the registration in a catalog.
func (r ref) in(c *catalog.Catalog) (*catalog.Webhook, error) {
	if w := c.Webhook(r.id); w != nil && (w.Pull != nil) == (r.consumer != "") {
		return w, nil
	}
	return nil, r.errMissing()
}

func (r ref) errMissing() error {
	if r.consumer != "" {
		return pulls.NoSuchConsumer(r.consumer)
	}
	return errNoSuchWebhook(r.id)
}

func errNoSuchWebhook(id string) error {
	return protocol.NoSuchWebhook.Errorf("there is no webhook %q; GET /v1/webhooks lists them", sender.Shorten(id, 64))
}

func errContended(w *catalog.Webhook) error {
	return protocol.Conflict.Errorf("%s is being modified concurrently; retry", registration.Title(w))
}

// find returns a registration, which may just have been made on another node. An owner finds only their own.
func (d *Dispatcher) find(ctx context.Context, r ref) (*catalog.Webhook, error) {
	current, err := d.current(ctx)
	if err != nil {
		return nil, err
	}
	w, err := r.in(current)
	if err == nil && !callerOf(ctx).sees(w) {
		return nil, r.errMissing()
	}
	return w, err
}

// findToAct is find for a step that acts.
func (d *Dispatcher) findToAct(ctx context.Context, r ref) (*catalog.Webhook, error) {
	w, err := d.find(ctx, r)
	if err != nil {
		return nil, err
	}
	return w, callerOf(ctx).check(w)
}
