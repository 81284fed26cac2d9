package dispatch

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base32"
	"encoding/json"
	"strings"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/sender"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/input"
)

// CreateOnce is [Dispatcher.Create] with an idempotency key. While the webhook exists, another call with the same key
// returns it, or a [protocol.Conflict] if its settings differ. The key determines the id, so concurrent calls on any
// nodes create one webhook.
func (d *Dispatcher) CreateOnce(ctx context.Context, idempotencyKey string, spec protocol.WebhookSpec) (protocol.Webhook, error) {
	if err := d.checkSpec(&spec, nil); err != nil {
		return protocol.Webhook{}, err
	}
	key, err := d.key(ctx)
	if err != nil {
		return protocol.Webhook{}, err
	}
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte("pushd webhook id " + idempotencyKey))
	id := idPrefix + strings.ToLower(base32.StdEncoding.EncodeToString(mac.Sum(nil))[:idLength])
	current, err := d.current(ctx)
	if err != nil {
		return protocol.Webhook{}, err
	}
	w := current.Webhook(id)
	if w == nil {
		created, err := d.register(ctx, id, spec)
		if protocol.CodeOf(err) != protocol.Conflict {
			return created, err
		}
		if w = d.node.NewestCatalog(ctx).Webhook(id); w == nil {
			return created, err
		}
	}
	v, err := describeRetry(ctx, w, key, spec)
	if d.now().Sub(w.Created) > secretRetryWindow || len(w.Secrets) > 1 { // the caller is not waiting for this secret
		v.Secret = ""
	}
	return v, err
}

// describeRetry returns the response to a repeated registration. The start position is not stored, and is not compared.
func describeRetry(ctx context.Context, w *catalog.Webhook, key []byte, spec protocol.WebhookSpec) (protocol.Webhook, error) {
	t, err := sender.NewDestination(w, key)
	if err != nil {
		return protocol.Webhook{}, err
	}
	current, given := t.Secrets[0], input.Trim(spec.Secret)
	spec.Secret, spec.After = "", ""
	requested, _ := json.Marshal(spec) // checked specs always encode
	stored, _ := json.Marshal(w.Spec)
	if !bytes.Equal(requested, stored) || given != "" && !hmac.Equal([]byte(given), []byte(current.Text())) {
		return protocol.Webhook{}, protocol.Conflict.Errorf("this Idempotency-Key belongs to webhook %s, which has different settings; use a new key", w.ID)
	}
	v := describe(ctx, w)
	v.Secret, v.PublicKey = current.Text(), current.Public()
	return v, nil
}
