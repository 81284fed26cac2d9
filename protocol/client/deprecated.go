//lint:file-ignore SA1019 The deprecated names of this package use those of package protocol.

package client

import (
	"cmp"
	"context"
	"io"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// Message is an event to publish.
//
// Deprecated: Use [Event].
type Message = Event

// options returns o, completed with the event's deprecated fields.
func (e *Event) options(o PublishOptions) PublishOptions {
	return PublishOptions{IfMatch: cmp.Or(o.IfMatch, e.IfMatch), Producer: cmp.Or(o.Producer, e.Producer), Ack: cmp.Or(o.Ack, e.Ack)}
}

// checkUnconditional is check for a call that cannot apply conditions. ack is the level
// that it supports besides the default.
func (e *Event) checkUnconditional(ack protocol.Ack) error {
	if e.IfMatch != nil || e.Producer != nil || e.Ack != protocol.AckQuorum && e.Ack != ack {
		return protocol.BadRequest.Errorf("this call cannot apply the event's IfMatch, Producer or Ack; use Client.PublishEvent")
	}
	return e.check()
}

// Via is a transport.
//
// Deprecated: Use [Transport].
type Via = Transport

// Attend makes a subscriber a member of its topics.
//
// Deprecated: Use [Presence].
type Attend = Presence

// Poll is short polling.
//
// Deprecated: Use [ShortPoll].
const Poll = ShortPoll

// Delivery holds one event, gap or presence change.
//
// Deprecated: [Subscription.Next] returns an [Event].
type Delivery struct {
	Event    *protocol.Envelope
	Gap      *protocol.Gap
	Presence *protocol.Presence
}

// Ready reports whether a message is buffered.
//
// Deprecated: Use [Subscription.Buffered].
func (s *Subscription) Ready() bool { return s.Buffered() > 0 }

// ReadSnapshot calls part for each part of a snapshot file, except pending events.
//
// Deprecated: Use [wire.ReadSnapshot].
func ReadSnapshot(r io.Reader, part func(protocol.SnapshotPart) error) error {
	return wire.ReadSnapshot(r, func(p wire.SnapshotPart) error {
		if p.Scheduled != nil {
			return nil // callers expect one of the fields to be set
		}
		converted := protocol.SnapshotPart{Event: p.Event}
		if h := p.Head; h != nil {
			converted.Head = &protocol.SnapshotHead{ClusterID: h.ClusterID, Taken: h.Taken, Partitions: h.Partitions, Policies: h.Policies}
		}
		if p.End != nil {
			converted.End = &protocol.SnapshotEnd{Events: p.End.Events}
		}
		return part(converted)
	})
}

// deprecatedCalls is embedded in [Client] and holds its deprecated methods.
type deprecatedCalls struct{ admin Admin }

// PublishAll forwards to [Client.PublishBatch].
//
// Deprecated: Use [Client.PublishBatch].
func (d *deprecatedCalls) PublishAll(ctx context.Context, messages []Message) ([]protocol.Published, error) {
	return d.admin.client.PublishBatch(ctx, messages)
}

// AddWebhook forwards to [Client.Admin].
//
// Deprecated: Use [Admin.AddWebhook].
func (d *deprecatedCalls) AddWebhook(ctx context.Context, spec protocol.WebhookSpec) (w protocol.Webhook, err error) {
	return d.admin.AddWebhook(ctx, spec)
}

// Change forwards to [Client.Admin].
//
// Deprecated: Use [Admin.ChangeCluster].
func (d *deprecatedCalls) Change(ctx context.Context, change protocol.ClusterChange) (changed protocol.ClusterChanged, err error) {
	return d.admin.ChangeCluster(ctx, change)
}

// Cluster forwards to [Client.Admin].
//
// Deprecated: Use [Admin.Cluster].
func (d *deprecatedCalls) Cluster(ctx context.Context) (s protocol.ClusterStatus, err error) {
	return d.admin.Cluster(ctx)
}

// DeletePolicy forwards to [Client.Admin].
//
// Deprecated: Use [Admin.DeletePolicy].
func (d *deprecatedCalls) DeletePolicy(ctx context.Context, pattern string) error {
	return d.admin.DeletePolicy(ctx, pattern)
}

// DeleteTopic forwards to [Client.Admin].
//
// Deprecated: Use [Admin.DeleteTopic].
func (d *deprecatedCalls) DeleteTopic(ctx context.Context, name string) error {
	return d.admin.DeleteTopic(ctx, name)
}

// DeleteWebhook forwards to [Client.Admin].
//
// Deprecated: Use [Admin.DeleteWebhook].
func (d *deprecatedCalls) DeleteWebhook(ctx context.Context, id string) error {
	return d.admin.DeleteWebhook(ctx, id)
}

// PatchWebhook forwards to [Client.Admin].
//
// Deprecated: Use [Admin.UpdateWebhook].
func (d *deprecatedCalls) PatchWebhook(ctx context.Context, id string, p protocol.WebhookPatch) (w protocol.Webhook, err error) {
	return d.admin.UpdateWebhook(ctx, id, p)
}

// PauseWebhook forwards to [Client.Admin].
//
// Deprecated: Use [Admin.PauseWebhook].
func (d *deprecatedCalls) PauseWebhook(ctx context.Context, id string) (w protocol.Webhook, err error) {
	return d.admin.PauseWebhook(ctx, id)
}

// Policies forwards to [Client.Admin].
//
// Deprecated: Use [Admin.Policies].
func (d *deprecatedCalls) Policies(ctx context.Context) (list protocol.PolicyList, err error) {
	return d.admin.Policies(ctx)
}

// PutPolicy forwards to [Client.Admin].
//
// Deprecated: Use [Admin.PutPolicy].
func (d *deprecatedCalls) PutPolicy(ctx context.Context, p protocol.Policy) (set protocol.Policy, err error) {
	return d.admin.PutPolicy(ctx, p)
}

// Ready forwards to [Client.Admin].
//
// Deprecated: Use [Admin.CheckReady].
func (d *deprecatedCalls) Ready(ctx context.Context) error {
	return d.admin.CheckReady(ctx)
}

// ReplayWebhook forwards to [Client.Admin].
//
// Deprecated: Use [Admin.ReplayWebhook].
func (d *deprecatedCalls) ReplayWebhook(ctx context.Context, id, after string) (w protocol.Webhook, err error) {
	return d.admin.ReplayWebhook(ctx, id, after)
}

// RestoreSnapshot forwards to [Client.Admin].
//
// Deprecated: Use [Admin.RestoreSnapshot].
func (d *deprecatedCalls) RestoreSnapshot(ctx context.Context, r io.Reader) (total protocol.RestoreResult, err error) {
	return d.admin.RestoreSnapshot(ctx, r)
}

// ResumeWebhook forwards to [Client.Admin].
//
// Deprecated: Use [Admin.ResumeWebhook].
func (d *deprecatedCalls) ResumeWebhook(ctx context.Context, id string) (w protocol.Webhook, err error) {
	return d.admin.ResumeWebhook(ctx, id)
}

// RotateWebhookSecret forwards to [Client.Admin].
//
// Deprecated: Use [Admin.RotateWebhookSecret].
func (d *deprecatedCalls) RotateWebhookSecret(ctx context.Context, id, secret string) (w protocol.Webhook, err error) {
	return d.admin.RotateWebhookSecret(ctx, id, secret)
}

// SaveSnapshot forwards to [Client.Admin].
//
// Deprecated: Use [Admin.SaveSnapshot].
func (d *deprecatedCalls) SaveSnapshot(ctx context.Context, w io.Writer) (events uint64, err error) {
	return d.admin.SaveSnapshot(ctx, w, nil)
}

// TestWebhook forwards to [Client.Admin].
//
// Deprecated: Use [Admin.TestWebhook].
func (d *deprecatedCalls) TestWebhook(ctx context.Context, id string) (t protocol.WebhookTest, err error) {
	return d.admin.TestWebhook(ctx, id)
}

// Topic forwards to [Client.Admin].
//
// Deprecated: Use [Admin.Topic].
func (d *deprecatedCalls) Topic(ctx context.Context, name string) (info protocol.TopicInfo, err error) {
	return d.admin.Topic(ctx, name)
}

// Topics forwards to [Client.Admin].
//
// Deprecated: Use [Admin.Topics].
func (d *deprecatedCalls) Topics(ctx context.Context, prefix, after string, limit int) (list protocol.TopicList, err error) {
	return d.admin.Topics(ctx, prefix, after, limit)
}

// Webhook forwards to [Client.Admin].
//
// Deprecated: Use [Admin.Webhook].
func (d *deprecatedCalls) Webhook(ctx context.Context, id string) (w protocol.Webhook, err error) {
	return d.admin.Webhook(ctx, id)
}

// WebhookAttempts forwards to [Client.Admin].
//
// Deprecated: Use [Admin.WebhookAttempts].
func (d *deprecatedCalls) WebhookAttempts(ctx context.Context, id string, limit int) (list protocol.WebhookAttempts, err error) {
	return d.admin.WebhookAttempts(ctx, id, limit)
}

// Webhooks forwards to [Client.Admin].
//
// Deprecated: Use [Admin.Webhooks].
func (d *deprecatedCalls) Webhooks(ctx context.Context, after string, limit int) (list protocol.WebhookList, err error) {
	return d.admin.Webhooks(ctx, after, limit)
}
