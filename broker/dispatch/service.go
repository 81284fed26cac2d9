package dispatch

import (
	"context"
	"crypto/rand"
	"errors"
	"strings"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/delivery"
	"github.com/pushd/pushd/broker/internal/pacing"
	"github.com/pushd/pushd/broker/internal/progress"
	"github.com/pushd/pushd/broker/internal/registration"
	"github.com/pushd/pushd/broker/internal/sender"
	"github.com/pushd/pushd/broker/internal/signing"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/sleep"
)

// Create registers a webhook. When it returns, every partition knows where the webhook begins, and every event that
// is published from then on is delivered.
func (d *Dispatcher) Create(ctx context.Context, spec protocol.WebhookSpec) (protocol.Webhook, error) {
	if err := d.checkSpec(&spec, nil); err != nil {
		return protocol.Webhook{}, err
	}
	return d.register(ctx, newID(), spec)
}

// register stores a webhook with a checked spec.
func (d *Dispatcher) register(ctx context.Context, id string, spec protocol.WebhookSpec) (protocol.Webhook, error) {
	if err := d.broker.CheckStart(spec.Topics, spec.After); err != nil {
		return protocol.Webhook{}, err
	}
	key, err := d.key(ctx)
	if err != nil {
		return protocol.Webhook{}, err
	}
	s := signing.Generate(signing.Secret{})
	if spec.Secret != "" {
		if s, err = signing.Parse(spec.Secret); err != nil {
			return protocol.Webhook{}, err
		}
	}
	w := &catalog.Webhook{ID: id, Revision: 1, Epoch: 1, Created: d.now().UTC(), Verified: d.options.NoVerify || !verifies(&spec)}
	sealed, err := signing.Seal(key, w.ID, s.Text())
	if err != nil {
		return protocol.Webhook{}, err
	}
	w.Secrets = []catalog.SealedSecret{{Sealed: sealed}}
	after := spec.After
	spec.Secret, spec.After = "", ""
	w.Spec = spec
	if err := d.add(ctx, w, after); err != nil {
		return protocol.Webhook{}, err
	}
	answer := describe(ctx, w)
	answer.Secret, answer.PublicKey = s.Text(), s.Public()
	return answer, nil
}

// put changes the catalog and applies the change on this node at once.
func (d *Dispatcher) put(ctx context.Context, c catalog.Command) error {
	err := d.node.Change(ctx, c)
	if err == nil {
		d.engine.Sync()
	}
	return err
}

func newID() string { return idPrefix + strings.ToLower(rand.Text()[:idLength]) }

// key returns the key that seals secrets. It waits a little, since a node that has just started may still be asking
// for it.
func (d *Dispatcher) key(ctx context.Context) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, keyTimeout)
	defer cancel()
	key := d.node.Key()
	for key == nil && sleep.For(ctx, retryPeriod) {
		key = d.node.Key()
	}
	if key == nil {
		return nil, protocol.NoLeader.Errorf("this node does not have the cluster's key for webhook secrets yet; retry, or use another node")
	}
	return key, nil
}

// begin gives the webhook a consumer in every partition.
func (d *Dispatcher) begin(ctx context.Context, w *catalog.Webhook, q broker.ConsumerQuery) error {
	q.Begin, q.Topics, q.Ordered = true, w.Spec.Topics, w.Spec.Ordering == registration.Ordered
	_, err := d.everywhere(ctx, q)
	return err
}

// everywhere sends a query to every partition's leader at the same time.
func (d *Dispatcher) everywhere(ctx context.Context, q broker.ConsumerQuery) ([]broker.ConsumerInfo, error) {
	partitions := len(d.node.Catalog().Partitions)
	if partitions == 0 {
		return nil, protocol.NoLeader.Errorf("this node has not joined its cluster yet; retry, or use another node")
	}
	return askPartitions(ctx, d.broker, q, partitions)
}

// describe returns a registration as the caller sees it, without lag and counters.
func describe(ctx context.Context, w *catalog.Webhook) protocol.Webhook {
	s := w.Spec
	v := protocol.Webhook{
		ID: w.ID, URL: s.URL, Topics: s.Topics, Types: s.Types, Ordering: s.Ordering, Format: s.Format, Concurrency: s.Concurrency,
		Rate: s.Rate, Headers: s.Headers, MaxAttempts: s.MaxAttempts, MaxAge: s.MaxAge, Description: s.Description,
		State: registration.State(w), StateReason: callerOf(ctx).stateReason(w), Created: w.Created, Verify: new(verifies(&s)), Owner: s.Owner,
	}
	if v.Types == nil {
		v.Types = []string{}
	}
	if v.Headers == nil {
		v.Headers = map[string]string{}
	}
	return v
}

// Get describes a webhook.
func (d *Dispatcher) Get(ctx context.Context, id string) (protocol.Webhook, error) {
	w, err := d.find(ctx, webhookRef(id))
	if err != nil {
		return protocol.Webhook{}, err
	}
	return d.inspect(ctx, w)
}

// afterChange describes a webhook whose change is stored. It needs no leader, because clients repeat a refused request.
func (d *Dispatcher) afterChange(ctx context.Context, id string) (protocol.Webhook, error) {
	w := d.node.Catalog().Webhook(id)
	if w == nil {
		return protocol.Webhook{}, errNoSuchWebhook(id)
	}
	v, err := d.inspect(ctx, w)
	if err != nil {
		v.StateReason = registration.JoinReasons(v.StateReason, unknownLag)
	}
	return v, nil
}

const unknownLag = "the change is stored, but the lag is unknown because a partition did not respond"

// inspect describes a webhook with what all nodes know of it. With an error, it returns the registration alone.
func (d *Dispatcher) inspect(ctx context.Context, w *catalog.Webhook) (protocol.Webhook, error) {
	v := describe(ctx, w)
	list, err := d.everywhere(ctx, broker.ConsumerQuery{ID: w.ID, Also: registration.ReaderIDs(w)[2:], Topics: w.Spec.Topics})
	if err != nil {
		return v, err
	}
	redelivering, err := d.broker.Consumer(ctx, registration.RedeliveryQuery(d.node.Catalog(), w))
	if err != nil {
		return v, err
	}
	v.Lag = registration.Lag(append(list, redelivering), d.now())
	r := d.engine.Report(ctx, w)
	v.LastError, v.Stats, v.Incomplete = r.LastError, r.Stats, r.Partial
	switch {
	case v.State == protocol.WebhookVerifying && v.LastError != "":
		v.StateReason += callerOf(ctx).advise("; the last attempt: "+v.LastError, "")
	case v.State == protocol.WebhookActive:
		v.StateReason = endpointReason(&r, v.Lag, d.now())
	}
	if limit := delivery.LimitReached(broker.ConsumerInfo{Retrying: r.Failed}, progress.MaxOpen(false)); limit != "" {
		v.StateReason = registration.JoinReasons(v.StateReason, limit)
	}
	t, err := sender.NewDestination(w, d.node.Key())
	if err == nil && len(t.Secrets) > 0 {
		v.PublicKey = t.Secrets[0].Public()
	} else if v.State == protocol.WebhookActive {
		v.StateReason = callerOf(ctx).advise("this node cannot decrypt the secret and sends nothing; check that webhook.key in its data directory is the cluster's",
			"events may wait because of a problem on the server; if this lasts, contact its operator")
	}
	return v, nil
}

// change replaces a registration by what edit makes of it. If somebody else changes it at the same time, edit is
// called again with the newer one.
func (d *Dispatcher) change(ctx context.Context, r ref, edit func(w *catalog.Webhook) error) error {
	began := time.Now()
	for try := 1; ; try++ {
		w, err := d.findToAct(ctx, r)
		for protocol.CodeOf(err) == protocol.NoLeader && time.Since(began) < electionWait && sleep.For(ctx, retryPeriod) {
			w, err = d.findToAct(ctx, r) // a change may be the second half of a replay, so it outlasts an election
		}
		if err != nil {
			return err
		}
		next := *w
		next.Revision++
		if err := edit(&next); err != nil {
			return err
		}
		err = d.put(ctx, catalog.PutWebhook{Webhook: &next})
		if protocol.CodeOf(err) != protocol.Conflict {
			return err
		}
		if !sleep.For(ctx, pacing.Jitter(retryPeriod)) {
			return ctx.Err()
		}
		if try == changeTries {
			return errContended(w)
		}
	}
}

// changeWebhook is [Dispatcher.change] for a webhook.
func (d *Dispatcher) changeWebhook(ctx context.Context, id string, edit func(w *catalog.Webhook) error) error {
	return d.change(ctx, webhookRef(id), edit)
}

// Patch changes what the owner decides. When it returns, events that are published from then on meet the changed
// webhook. An endpoint at another host has to agree again. A new URL gets the waiting events at once.
func (d *Dispatcher) Patch(ctx context.Context, id string, p protocol.WebhookPatch) (protocol.Webhook, error) {
	revision, moved := uint64(0), false
	err := d.changeWebhook(ctx, id, func(w *catalog.Webhook) error {
		before := w.Spec
		p.Apply(&w.Spec)
		if err := d.checkSpec(&w.Spec, before.Types); err != nil {
			return err
		}
		if w.Spec.Format != before.Format {
			if err := d.formats.CheckTypes(&w.Spec, nil); err != nil {
				return err
			}
		}
		reverify(w, &before, d.options.NoVerify)
		revision, moved = w.Revision, w.Spec.URL != before.URL
		return d.node.Catalog().CheckWebhookLimits(w)
	})
	if err == nil {
		err = d.engine.AwaitRevision(ctx, id, revision)
	}
	if err != nil {
		return protocol.Webhook{}, err
	}
	if moved {
		return d.retryEverywhere(ctx, id, revision)
	}
	return d.afterChange(ctx, id)
}

// Pause stops deliveries. Events wait.
func (d *Dispatcher) Pause(ctx context.Context, id string) (protocol.Webhook, error) {
	err := d.changeWebhook(ctx, id, func(w *catalog.Webhook) error {
		w.Paused = true
		return nil
	})
	if err != nil {
		return protocol.Webhook{}, err
	}
	return d.afterChange(ctx, id)
}

// Resume continues deliveries that were paused or disabled. In every state, it retries the waiting events at once.
func (d *Dispatcher) Resume(ctx context.Context, id string) (protocol.Webhook, error) {
	revision := uint64(0)
	err := d.changeWebhook(ctx, id, func(w *catalog.Webhook) error {
		w.Paused, w.Disabled, revision = false, "", w.Revision
		return nil
	})
	if err != nil {
		return protocol.Webhook{}, err
	}
	return d.retryEverywhere(ctx, id, revision)
}

// Delete removes a webhook.
func (d *Dispatcher) Delete(ctx context.Context, id string) error {
	return d.delete(ctx, webhookRef(id))
}

func (d *Dispatcher) delete(ctx context.Context, r ref) error {
	w, err := d.findToAct(ctx, r)
	if err != nil {
		return err
	}
	if err := d.put(ctx, catalog.DeleteWebhook{ID: w.ID}); err != nil {
		return err
	}
	if _, err := d.everywhere(ctx, broker.ConsumerQuery{ID: w.ID, Also: registration.ReaderIDs(w)[1:], Delete: true}); err != nil {
		d.log.Info("cleanup of a deleted webhook's progress is deferred", "webhook", w.ID, "err", err)
	}
	return nil
}

// RotateSecret gives a webhook a new secret. For a day, the old one signs as well.
func (d *Dispatcher) RotateSecret(ctx context.Context, id, text string) (protocol.Webhook, error) {
	key, err := d.key(ctx)
	if err != nil {
		return protocol.Webhook{}, err
	}
	var made signing.Secret
	err = d.changeWebhook(ctx, id, func(w *catalog.Webhook) error {
		t, err := sender.NewDestination(w, key)
		if err != nil || len(t.Secrets) == 0 {
			return errors.Join(err, signing.ErrNoKey)
		}
		made = signing.Generate(t.Secrets[0])
		if text != "" {
			if made, err = signing.Parse(text); err != nil {
				return err
			}
		}
		sealed, err := signing.Seal(key, w.ID, made.Text())
		if err != nil {
			return err
		}
		w.Secrets = rotate(w.Secrets, sealed, d.now())
		return nil
	})
	if err != nil {
		return protocol.Webhook{}, err
	}
	v, err := d.afterChange(ctx, id)
	v.Secret, v.PublicKey = made.Text(), made.Public()
	return v, err
}

// rotate adds a secret in front. The others end within a day.
func rotate(old []catalog.SealedSecret, sealed []byte, now time.Time) []catalog.SealedSecret {
	list := []catalog.SealedSecret{{Sealed: sealed}}
	until := now.Add(secretOverlap).UTC()
	for _, s := range old {
		if s.Until.IsZero() || s.Until.After(until) {
			s.Until = until
		}
		if s.Until.After(now) && len(list) < maxSecrets {
			list = append(list, s)
		}
	}
	return list
}

// Attempts lists a webhook's newest attempts, as far as the nodes that made them remember.
func (d *Dispatcher) Attempts(ctx context.Context, id string, q protocol.WebhookAttemptQuery) (protocol.WebhookAttempts, error) {
	if _, err := d.find(ctx, webhookRef(id)); err != nil {
		return protocol.WebhookAttempts{}, err
	}
	return d.engine.Attempts(ctx, id, q), nil
}

const unconfirmedRetry = "some events may still await their backoff, because a partition did not respond; resume the webhook again"

// retryEverywhere ends the waits of a webhook on all nodes, after a change that says that its endpoint is repaired, and
// describes the webhook. The catalog does not record this, so each partition's leader replicates it with its progress.
func (d *Dispatcher) retryEverywhere(ctx context.Context, id string, revision uint64) (protocol.Webhook, error) {
	missing := d.engine.EndWaits(ctx, id, revision)
	v, err := d.afterChange(ctx, id)
	if err == nil && missing > 0 {
		v.StateReason = registration.JoinReasons(v.StateReason, unconfirmedRetry)
	}
	return v, err
}
