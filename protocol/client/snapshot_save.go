package client

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

const (
	webhookBackupsPath  = "/v1/cluster/webhooks"
	consumerBackupsPath = "/v1/cluster/consumers"
)

// BackupOptions select what a snapshot contains besides events and policies.
type BackupOptions struct {
	Revocations    bool
	Consumers      bool // with their dead letters
	Webhooks       bool
	WebhookSecrets bool                     // with Webhooks: their secrets and header values, unencrypted
	Stale          bool                     // save the server's own state if it cannot reach a quorum; acknowledged events may be missing
	Progress       func(done, total uint64) // events written, and an estimate of all; may be nil
}

// maxStalledPages limits the consecutive pages of a backup that make no progress.
const maxStalledPages = 10

type acceptStale struct{}

// withStale adds stale=1 to a path during a backup with [BackupOptions].Stale.
func withStale(ctx context.Context, path string) string {
	switch {
	case ctx.Value(acceptStale{}) == nil:
		return path
	case strings.Contains(path, "?"):
		return path + "&stale=1"
	}
	return path + "?stale=1"
}

// BackupResult counts what a snapshot contains.
type BackupResult struct {
	Events      uint64 `json:"events"`
	Webhooks    int    `json:"webhooks,omitempty"`
	Revocations int    `json:"revocations,omitempty"`
	Consumers   int    `json:"consumers,omitempty"`
}

// Backup is [Admin.SaveSnapshot] with options. If w is a regular file and the snapshot needs nothing of format 2, it is
// written in format 1, which every release reads. Only a snapshot with consumers has format 4, and only one
// with a policy that rejects publishes format 8.
func (a *Admin) Backup(ctx context.Context, w io.Writer, o BackupOptions) (BackupResult, error) {
	b := backup{admin: a, options: o, out: bufio.NewWriter(w)}
	markPlain := plainMarker(w)
	if o.Stale {
		ctx = context.WithValue(ctx, acceptStale{}, true)
	}
	// The topics are listed before the webhooks and consumers, so every listed event is either delivered or in a backlog.
	for _, step := range []func(context.Context) error{b.saveHead, b.saveRevocations, b.readWebhooks, b.saveEvents} {
		if err := step(ctx); err != nil {
			return b.BackupResult, err
		}
	}
	err := b.finish()
	if err == nil && !b.extended {
		markPlain()
	}
	return b.BackupResult, err
}

// plainMarker returns a function that rewrites the preamble at w's current position to format 1, if w allows that.
func plainMarker(w io.Writer) func() {
	if file, ok := w.(interface {
		io.WriterAt
		io.Seeker
	}); ok {
		if at, err := file.Seek(0, io.SeekCurrent); err == nil {
			return func() { _, _ = file.WriteAt(wire.AppendSnapshotPreamble(nil, false), at) } // format 2 is valid, too
		}
	}
	return func() {}
}

// backup is a snapshot that is being written.
type backup struct {
	BackupResult
	admin    *Admin
	options  BackupOptions
	out      *bufio.Writer
	extended bool // a frame needs format 2

	topics    unread   // at the start; Ended is cleared once the end is saved
	selectors []string // of the topics to save
	webhooks  []protocol.WebhookBackup
	consumers []protocol.ConsumerBackup
	late      time.Time // of the oldest saved event that was stored after the start
	newest    int64     // time of the newest saved event
}

func (b *backup) saveHead(ctx context.Context) error {
	head, err := b.admin.snapshotHead(ctx)
	if err != nil {
		return err
	}
	if b.topics, err = b.admin.lastOffsets(ctx); err != nil {
		return err
	}
	if err := b.readConsumers(ctx); err != nil { // they decide the format
		return err
	}
	b.selectors = snapshotTopics(len(b.consumers) > 0)
	maps.DeleteFunc(b.topics, func(topic string, _ protocol.TopicInfo) bool { return !isSaved(b.selectors, topic) })
	preamble := wire.AppendSnapshotPreamble(nil, true)
	if len(b.consumers) > 0 {
		preamble = wire.AppendSnapshotPreambleWithConsumers(nil)
	}
	text, err := wire.AppendSnapshotHead(nil, head)
	if b.extended = !bytes.HasPrefix(text, wire.AppendSnapshotPreamble(nil, false)); !b.extended { // else the head needs a later format
		copy(text, preamble)
	}
	return b.write(text, err)
}

func (b *backup) readConsumers(ctx context.Context) error {
	for after, more := "", b.options.Consumers; more; more = after != "" {
		page, err := getJSON[protocol.ConsumerBackupList](ctx, b.admin.client, consumerBackupsPath+"?"+pageQuery(after, 0).Encode())
		if code := protocol.CodeOf(err); after == "" && (code == protocol.NoSuchRoute || code == protocol.UpgradePending) {
			return nil // the cluster cannot have any
		} else if err != nil {
			return fmt.Errorf("consumers: %w", err)
		}
		b.consumers, after = append(b.consumers, page.Consumers...), page.Next
	}
	return nil
}

func (b *backup) write(frame []byte, err error) error {
	if err == nil {
		_, err = b.out.Write(frame)
	}
	return err
}

func (b *backup) saveRevocations(ctx context.Context) error {
	if !b.options.Revocations {
		return nil
	}
	for r, err := range b.admin.Revocations(ctx) {
		if code := protocol.CodeOf(err); b.Revocations == 0 && (code == protocol.NoSuchRoute || code == protocol.UpgradePending) {
			return nil // the cluster cannot have any
		}
		if err == nil {
			err = b.write(wire.AppendSnapshotRevocation(b.out.AvailableBuffer(), &r))
		}
		if err != nil {
			return fmt.Errorf("revocations: %w", err)
		}
		b.Revocations, b.extended = b.Revocations+1, true
	}
	return nil
}

func (b *backup) readWebhooks(ctx context.Context) error {
	for after, more := "", b.options.Webhooks; more; more = after != "" {
		q := pageQuery(after, 0)
		if b.options.WebhookSecrets {
			q.Set("secrets", "1")
		}
		page, err := getJSON[protocol.WebhookBackupList](ctx, b.admin.client, webhookBackupsPath+"?"+q.Encode())
		if protocol.CodeOf(err) == protocol.NoSuchRoute {
			return protocol.UpgradePending.Errorf("%s cannot save webhooks; use an upgraded node", b.admin.client.Server())
		} else if err != nil {
			return fmt.Errorf("webhooks: %w", err)
		}
		b.webhooks, after = append(b.webhooks, page.Webhooks...), page.Next
	}
	return nil
}

func (b *backup) saveEvents(ctx context.Context) error {
	missing, total := maps.Clone(b.topics), b.topics.events()
	maps.DeleteFunc(missing, func(_ string, t protocol.TopicInfo) bool { return t.Events == 0 })
	stalled := 0
	for after, upToDate := "earliest", false; !upToDate && len(missing) > 0; {
		page, err := b.admin.client.history(ctx, b.selectors, after, protocol.MaxPageEvents)
		if err != nil {
			return err
		}
		for i := range page.Events {
			e, err := page.Events[i].Event()
			if err != nil {
				return fmt.Errorf("event %d of %s: %w", page.Events[i].Offset, page.Events[i].Topic, err)
			}
			e.ContentType = page.Events[i].ContentType
			missing.pass(e.Topic, e.Epoch, e.Offset)
			if err := b.saveEvent(&e); err != nil {
				return err
			}
		}
		for _, g := range page.Gaps {
			missing.pass(g.Topic, g.Epoch, g.To)
		}
		if b.options.Progress != nil {
			b.options.Progress(b.Events, total)
		}
		if stalled++; page.UpToDate || page.Cursor != after {
			stalled = 0
		} else if b.options.Stale {
			break
		} else if err := b.tryAnotherServer(ctx, stalled); err != nil {
			return err
		}
		after, upToDate = page.Cursor, page.UpToDate
	}
	return b.saveExpiredEnds()
}

// tryAnotherServer follows a page from a server that has nothing more, but is not up to date.
func (b *backup) tryAnotherServer(ctx context.Context, stalled int) error {
	c := b.admin.client
	err := protocol.NoLeader.Errorf("%s cannot confirm with a quorum that it has all events; retry, or use another node", c.Server())
	if c.leave(c.Server()); stalled >= maxStalledPages || !sleep(ctx, c.backoff(stalled, err)) {
		return err
	}
	return nil
}

func (b *backup) saveEvent(e *protocol.Event) error {
	t := b.topics[e.Topic]
	if e.Epoch > t.Epoch || e.Offset > t.LastOffset {
		b.late = earlier(b.late, time.Unix(0, e.Time).UTC())
	}
	if t.Ended && (e.End || e.Epoch > t.Epoch) {
		t.Ended = false
		b.topics[e.Topic] = t
	}
	b.Events, b.newest, b.extended = b.Events+1, max(b.newest, e.Time), b.extended || wire.IsExtended(e)
	return b.write(wire.AppendSnapshotEvent(b.out.AvailableBuffer(), e), nil)
}

// saveExpiredEnds writes an empty end event for each ended topic whose own has expired.
func (b *backup) saveExpiredEnds() error {
	at := cmp.Or(b.newest, time.Now().UnixNano())
	for _, name := range slices.Sorted(maps.Keys(b.topics)) {
		if t := b.topics[name]; t.Ended {
			end := protocol.Event{Topic: name, Offset: t.LastOffset, Epoch: t.Epoch, ID: newID(), Time: at, Type: protocol.EndType, End: true}
			if err := b.saveEvent(&end); err != nil {
				return err
			}
		}
	}
	return nil
}

// finish writes the webhooks, the consumers and the end. Events that were stored during the backup count as undelivered.
func (b *backup) finish() error {
	for _, w := range b.webhooks {
		w.ResumeAt = earlier(w.ResumeAt, b.late)
		if err := b.write(wire.AppendSnapshotWebhook(b.out.AvailableBuffer(), &w)); err != nil {
			return err
		}
		b.Webhooks, b.extended = b.Webhooks+1, true
	}
	for _, c := range b.consumers {
		c.ResumeAt = earlier(c.ResumeAt, b.late)
		if err := b.write(wire.AppendSnapshotConsumer(b.out.AvailableBuffer(), &c)); err != nil {
			return err
		}
		b.Consumers, b.extended = b.Consumers+1, true
	}
	return cmp.Or(b.write(wire.AppendSnapshotEnd(nil, b.Events), nil), b.out.Flush())
}

// earlier returns the earlier time that is not zero.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}
