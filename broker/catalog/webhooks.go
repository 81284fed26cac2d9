package catalog

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/pushd/pushd/protocol"
)

// Webhook is a registered webhook. It never changes: an update stores a new value with the next revision.
type Webhook struct {
	ID       string               `json:"ID"`
	Revision uint64               `json:"Revision"`
	Epoch    uint64               `json:"Epoch"` // of its consumers; raised when deliveries start over
	Created  time.Time            `json:"Created"`
	Spec     protocol.WebhookSpec `json:"Spec"`    // without secret and start
	Secrets  []SealedSecret       `json:"Secrets"` // newest first
	Verified bool                 `json:"Verified"`
	Paused   bool                 `json:"Paused"`
	Disabled string               `json:"Disabled"` // why it is disabled; "" if it is not
	MaxRate  float64              `json:"MaxRate"`  // events per second that the endpoint's handshake allowed; 0: no limit

	Pull *Pull `json:"Pull,omitempty"` // set if it is a consumer
}

// SealedSecret is a signing secret, encrypted with the cluster's webhook key.
type SealedSecret struct {
	Sealed []byte    `json:"Sealed"`
	Until  time.Time `json:"Until"` // when it stops signing; zero: never
}

// PutWebhook makes a webhook or replaces it. The revision must be the next one, or the command is refused with
// [protocol.Conflict].
type PutWebhook struct {
	Webhook *Webhook `json:"Webhook"`
}

// DeleteWebhook removes a webhook.
type DeleteWebhook struct {
	ID string `json:"ID"`
}

// WithoutWebhook changes nothing, and is refused if the webhook exists. A partition's leader proposes it before it
// removes a consumer, since its own copy of the catalog may be old.
type WithoutWebhook struct {
	ID string `json:"ID"`
}

// SetWebhookKey stores the fingerprint of the key that seals secrets. It can be set once.
type SetWebhookKey struct {
	Fingerprint string `json:"Fingerprint"`
}

func (c PutWebhook) Encode() []byte     { return encode(entry{PutWebhook: &c}) }
func (c DeleteWebhook) Encode() []byte  { return encode(entry{DeleteWebhook: &c}) }
func (c WithoutWebhook) Encode() []byte { return encode(entry{WithoutWebhook: &c}) }
func (c SetWebhookKey) Encode() []byte  { return encode(entry{SetWebhookKey: &c}) }

// Webhook returns the webhook with an id, nil if there is none.
func (c *Catalog) Webhook(id string) *Webhook {
	if i, ok := c.findWebhook(id); ok {
		return c.Webhooks[i]
	}
	return nil
}

func (c *Catalog) findWebhook(id string) (int, bool) {
	return slices.BinarySearchFunc(c.Webhooks, id, func(w *Webhook, id string) int { return strings.Compare(w.ID, id) })
}

// applyWebhook changes the list of webhooks. It makes a new list each time.
func (c *Catalog) applyWebhook(e entry) error {
	switch {
	case e.PutWebhook != nil && e.PutWebhook.Webhook != nil:
		return c.putWebhook(e.PutWebhook.Webhook)
	case e.DeleteWebhook != nil:
		if i, ok := c.findWebhook(e.DeleteWebhook.ID); ok {
			c.Webhooks = slices.Delete(slices.Clone(c.Webhooks), i, i+1)
		}
	case e.WithoutWebhook != nil:
		if c.Webhook(e.WithoutWebhook.ID) != nil {
			return protocol.Conflict.Errorf("webhook %s already exists", e.WithoutWebhook.ID)
		}
	case e.SetWebhookKey != nil:
		if c.WebhookKey != "" && c.WebhookKey != e.SetWebhookKey.Fingerprint {
			return protocol.Conflict.Errorf("the cluster already has a webhook key")
		}
		c.WebhookKey = e.SetWebhookKey.Fingerprint
	default:
		return errors.New("catalog entry: no command")
	}
	return nil
}

// maxOwnedWebhooks is the limit per owner. Replicas must agree on it, so a change needs a new format version.
const maxOwnedWebhooks = 100

func (w *Webhook) hasOwner() bool { return w != nil && w.Spec.Owner != "" }

// CheckWebhookLimits returns a [protocol.Conflict] if storing w would exceed the limit of the cluster or of its owner.
func (c *Catalog) CheckWebhookLimits(w *Webhook) error {
	if w.isConsumer() {
		return c.checkConsumer(w)
	}
	if _, webhooks := c.SplitWebhooks(); c.Webhook(w.ID) == nil && len(webhooks) >= maxWebhooks {
		return protocol.Conflict.Errorf("the limit of %d webhooks is reached", maxWebhooks)
	}
	if !w.hasOwner() {
		return nil
	}
	others := 0
	for _, other := range c.Webhooks {
		if other.Spec.Owner == w.Spec.Owner && other.ID != w.ID {
			others++
		}
	}
	if others >= maxOwnedWebhooks {
		return protocol.Conflict.Errorf("owner %s has reached the limit of %d webhooks; delete one first", protocol.Quote(w.Spec.Owner), maxOwnedWebhooks)
	}
	return nil
}

func (c *Catalog) putWebhook(w *Webhook) error {
	w.dropStoredAdvice()
	i, exists := c.findWebhook(w.ID)
	switch full := c.CheckWebhookLimits(w); {
	case exists && c.Webhooks[i].Revision+1 != w.Revision, !exists && w.Revision != 1:
		return protocol.Conflict.Errorf("webhook %s was modified concurrently; reload it and retry", w.ID)
	case full != nil:
		return full
	case exists:
		c.Webhooks = slices.Clone(c.Webhooks)
		c.Webhooks[i] = w
	default:
		c.Webhooks = slices.Insert(slices.Clone(c.Webhooks), i, w)
	}
	return nil
}

// dropStoredAdvice removes the remedy that old catalogs and backups have in the cause. The remedy depends on who asks.
func (w *Webhook) dropStoredAdvice() {
	const advice = ` (an admin can skip verification with "verify": false, or pushctl webhooks update ID --no-verify)`
	w.Disabled = strings.Replace(w.Disabled, advice, "", 1)
}
