package dispatch

import (
	"context"
	"regexp"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/sender"
	"github.com/pushd/pushd/broker/internal/signing"
	"github.com/pushd/pushd/protocol"
)

const reasonNoSecrets = "restored without its secret and header values; rotate the secret, set the headers, then resume"

var validID = regexp.MustCompile(`^wh_[a-z0-9]{1,64}$`)

// Export returns a page of webhooks for a backup. Without secrets, header values are empty.
func (r *Dispatcher) Export(ctx context.Context, q protocol.WebhookQuery, secrets bool) (list protocol.WebhookBackupList, err error) {
	current, err := r.current(ctx)
	if err != nil {
		return list, err
	}
	_, webhooks := current.SplitWebhooks()
	list.Webhooks, list.Next, err = mapPage(webhooks, q, func(w *catalog.Webhook) (b protocol.WebhookBackup, err error) {
		b = protocol.WebhookBackup{ID: w.ID, Created: w.Created, Spec: w.Spec, Verified: w.Verified, Paused: w.Paused, Disabled: w.Disabled, MaxRate: w.MaxRate}
		if b.ResumeAt, err = r.oldestUndelivered(ctx, w); err != nil {
			return b, err
		}
		if secrets {
			err = r.exportSecrets(ctx, w, &b)
			return b, err
		}
		b.Spec.Headers = map[string]string{}
		for name := range w.Spec.Headers {
			b.Spec.Headers[name] = ""
		}
		return b, nil
	})
	return list, err
}

// oldestUndelivered returns the zero time if the webhook has no backlog. Parallel replays do not count.
func (r *Dispatcher) oldestUndelivered(ctx context.Context, w *catalog.Webhook) (oldest time.Time, err error) {
	partitions, err := r.everywhere(ctx, broker.ConsumerQuery{ID: w.ID, Topics: w.Spec.Topics})
	for _, p := range partitions {
		if at := time.Unix(0, p.Oldest).UTC(); p.Oldest != 0 && (oldest.IsZero() || at.Before(oldest)) {
			oldest = at
		}
	}
	return oldest, err
}

func (r *Dispatcher) exportSecrets(ctx context.Context, w *catalog.Webhook, b *protocol.WebhookBackup) error {
	key, err := r.key(ctx)
	if err != nil {
		return err
	}
	for i, s := range w.Secrets {
		switch text, err := signing.Unseal(key, w.ID, s.Sealed); {
		case err != nil:
			return err
		case i == 0:
			b.Spec.Secret = text
		case s.Until.After(r.now()):
			b.Retiring = append(b.Retiring, protocol.RetiringSecret{Secret: text, Until: s.Until})
		}
	}
	return nil
}

// Import restores a webhook under its original id. An existing webhook is returned unchanged. One without a secret is
// disabled, because its endpoint would reject every request.
func (r *Dispatcher) Import(ctx context.Context, b protocol.WebhookBackup) (protocol.Webhook, error) {
	if w, err := r.find(ctx, webhookRef(b.ID)); err == nil {
		return describe(ctx, w), nil
	} else if protocol.CodeOf(err) != protocol.NoSuchWebhook {
		return protocol.Webhook{}, err
	}
	if err := r.checkBackup(&b); err != nil {
		return protocol.Webhook{}, err
	}
	if b.Spec.Secret == "" {
		b.Spec.Secret, b.Disabled = signing.Generate(signing.Secret{}).Text(), reasonNoSecrets
	}
	secrets, err := r.importSecrets(ctx, &b)
	if err != nil {
		return protocol.Webhook{}, err
	}
	b.Spec.Secret, b.Spec.After = "", ""
	w := &catalog.Webhook{
		ID: b.ID, Revision: 1, Epoch: 1, Created: b.Created, Spec: b.Spec, Secrets: secrets,
		Verified: b.Verified || !verifies(&b.Spec), Paused: b.Paused, Disabled: sender.Shorten(b.Disabled, maxDescription), MaxRate: b.MaxRate,
	}
	return describe(ctx, w), r.add(ctx, w, resumeAt(b.ResumeAt))
}

// resumeAt returns the start position for the time of a backup's oldest unfinished event.
func resumeAt(oldest time.Time) string {
	if oldest.IsZero() {
		return "latest"
	}
	return "@" + oldest.UTC().Format(time.RFC3339Nano)
}

func (r *Dispatcher) checkBackup(b *protocol.WebhookBackup) error {
	switch {
	case !validID.MatchString(b.ID):
		return protocol.BadRequest.Errorf("id %s: must be wh_ and up to 64 lower-case letters and digits", protocol.Quote(b.ID))
	case len(b.Retiring) >= maxSecrets:
		return protocol.BadRequest.Errorf("retiring: at most %d secrets", maxSecrets-1)
	}
	return r.checkSpec(&b.Spec, b.Spec.Types) // an old backup may have types that fail validation
}

func (r *Dispatcher) importSecrets(ctx context.Context, b *protocol.WebhookBackup) (list []catalog.SealedSecret, err error) {
	key, err := r.key(ctx)
	if err != nil {
		return nil, err
	}
	for _, given := range append([]protocol.RetiringSecret{{Secret: b.Spec.Secret}}, b.Retiring...) {
		s, err := signing.Parse(given.Secret)
		if err != nil {
			return nil, err
		}
		sealed, err := signing.Seal(key, b.ID, s.Text())
		if err != nil {
			return nil, err
		}
		list = append(list, catalog.SealedSecret{Sealed: sealed, Until: given.Until})
	}
	return list, nil
}
