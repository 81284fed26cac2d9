package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

const reasonRetimed = "restored with events whose times may have changed; after a resume, delivered events may be repeated with new webhook-ids"

// RestoreOptions select what is restored. The zero value restores the whole snapshot.
type RestoreOptions struct {
	Topics     []protocol.Selector // if set, only the events and pending events of these topics, and their Web Push devices unless the cluster has some
	NoWebhooks bool

	// ScheduledOnly restores nothing but pending events, also into topics that exist. It completes a restore that failed
	// in its last step: once an overdue event is published, its topic conflicts with a repeat of the whole restore.
	ScheduledOnly bool
}

// RestoreReport counts what was restored.
type RestoreReport struct {
	protocol.RestoreResult
	Revocations      int `json:"revocations,omitempty"`
	Webhooks         int `json:"webhooks,omitempty"`          // including those that existed, which are not changed
	DisabledWebhooks int `json:"disabled_webhooks,omitempty"` // of Webhooks; their state_reason says why
	Consumers        int `json:"consumers,omitempty"`         // including those that existed, which are not changed

	Scheduled        int `json:"scheduled,omitempty"`         // pending events
	ScheduledSkipped int `json:"scheduled_skipped,omitempty"` // others, whose key has another event or whose topic has ended
	ScheduledLeft    int `json:"scheduled_left,omitempty"`    // after a failure that followed the last stored event; see [RestoreOptions].ScheduledOnly
}

// Restore is [Admin.RestoreSnapshot] with options. It restores revocations before the events that they protect, and
// consumers and webhooks after them. Each resumes at the time of its oldest undelivered event. Those that the cluster
// already has get the restored events as new ones. If r allows random access, [Admin.CheckRestore] runs first.
//
// Pending events are held in memory and scheduled last, once everything else is restored, so that no consumer or
// webhook misses an overdue one. They replace none that the cluster has. Those that the snapshot also has as stored
// events are omitted.
func (a *Admin) Restore(ctx context.Context, r io.Reader, o RestoreOptions) (RestoreReport, error) {
	r, err := a.prepareRestore(ctx, r, o)
	if err != nil {
		return RestoreReport{}, err
	}
	s := restorer{admin: a, options: o, events: restore{client: a.client}, ownsState: map[string]bool{}}
	err = wire.ReadSnapshot(r, func(p wire.SnapshotPart) error { return s.add(ctx, p) })
	if s.report.RestoreResult = s.events.total; err != nil {
		return s.report, err
	}
	if err = s.restoreConsumers(ctx); !o.NoWebhooks {
		err = errors.Join(err, s.restoreWebhooks(ctx))
	}
	err = s.finishPresenceLogs(ctx, err)
	pending := s.schedule.Pending()
	if err == nil {
		err = s.restoreScheduled(ctx, pending)
	}
	s.report.ScheduledLeft = len(pending) - s.report.Scheduled - s.report.ScheduledSkipped
	if left := s.report.ScheduledLeft; left > 0 {
		err = fmt.Errorf("%w\n%d of %d pending events remain to be restored", err, left, len(pending))
	}
	return s.report, err
}

// restorer receives the frames of a snapshot.
type restorer struct {
	admin       *Admin
	options     RestoreOptions
	report      RestoreReport
	events      restore
	policies    []protocol.Policy     // of the snapshot
	revocations []protocol.Revocation // not sent yet
	webhooks    []*protocol.WebhookBackup
	consumers   []*protocol.ConsumerBackup
	schedule    wire.SnapshotSchedule
	ownsState   map[string]bool // by state topic, once known: the cluster has its own

	// For a restore of some topics.
	hasDevices map[string]bool // in the cluster, by topic; nil until the first devices are restored
}

func (s *restorer) add(ctx context.Context, p wire.SnapshotPart) error {
	if p.Head != nil {
		s.policies = p.Head.Policies
	}
	if p.Event != nil {
		s.schedule.Add(p)
	}
	if s.options.ScheduledOnly && p.Scheduled == nil {
		return nil
	}
	if n := len(s.revocations); n == protocol.MaxRevocationBatch || n > 0 && p.Revocation == nil {
		if err := s.admin.RevokeAll(ctx, s.revocations); err != nil {
			return fmt.Errorf("revocations: %w", err)
		}
		s.report.Revocations, s.revocations = s.report.Revocations+n, nil
	}
	switch all := len(s.options.Topics) == 0; {
	case p.Head != nil:
		if s.events.id = restoreID(p.Head); all {
			return errors.Join(s.suspendPresenceLogs(ctx), s.admin.restorePolicies(ctx, p.Head.Policies))
		}
	case p.Revocation != nil && all:
		s.revocations = append(s.revocations, *p.Revocation)
	case p.Webhook != nil && all:
		s.webhooks = append(s.webhooks, p.Webhook)
	case p.Consumer != nil && all && p.Consumer.Name == protocol.WebPushRetryConsumer:
		s.consumers = slices.Insert(s.consumers, 0, p.Consumer) // once webpush exists, nodes would create it without its backlog
	case p.Consumer != nil && all:
		s.consumers = append(s.consumers, p.Consumer)
	case p.Scheduled != nil && (all || s.matches(p.Scheduled.Event.Topic)):
		s.addScheduled(p.Scheduled)
	case p.Event != nil && all && isStateTopic(p.Event.Topic):
		return s.addState(ctx, p.Event)
	case p.Event != nil && all:
		return s.events.add(ctx, p.Event)
	case p.Event != nil:
		if selected, err := s.selects(ctx, p.Event.Topic); err != nil || !selected {
			return err
		}
		return s.events.add(ctx, p.Event)
	case p.End != nil:
		return s.events.send(ctx)
	}
	return nil
}

// restoreConsumers starts a consumer with a backlog at the oldest event if times have changed, so that it skips none.
func (s *restorer) restoreConsumers(ctx context.Context) error {
	return restoreEach(s.consumers, "consumer", &s.report.Consumers, func(c *protocol.ConsumerBackup) (string, error) {
		if s.report.Retimed > 0 && !c.ResumeAt.IsZero() {
			c.ResumeAt = time.Unix(1, 0).UTC()
		}
		_, err := sendJSON[protocol.Consumer](ctx, s.admin.client, http.MethodPost, consumerBackupsPath, c)
		return c.Name, err
	})
}

// restoreWebhooks assumes that events which an earlier run restored may have been retimed, too.
func (s *restorer) restoreWebhooks(ctx context.Context) error {
	return restoreEach(s.webhooks, "webhook", &s.report.Webhooks, func(w *protocol.WebhookBackup) (string, error) {
		if s.report.Retimed+s.report.Known > 0 && !w.ResumeAt.IsZero() {
			w.Disabled = cmp.Or(w.Disabled, reasonRetimed)
		}
		restored, err := sendJSON[protocol.Webhook](ctx, s.admin.client, http.MethodPost, webhookBackupsPath, w)
		if err == nil && restored.State == protocol.WebhookDisabled {
			s.report.DisabledWebhooks++
		}
		return w.ID, err
	})
}

// restoreEach continues past an item that this cluster rejects, and counts the others.
func restoreEach[T any](items []T, kind string, restored *int, restore func(T) (name string, err error)) (failure error) {
	for _, item := range items {
		if name, err := restore(item); err == nil {
			*restored++
		} else if failure = fmt.Errorf("%s %s: %w", kind, protocol.Quote(name), err); !final(err) {
			break
		}
	}
	if failure != nil {
		return fmt.Errorf("restored %d of %d %ss; %w", *restored, len(items), kind, failure)
	}
	return nil
}
