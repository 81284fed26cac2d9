package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/wire"
)

func snapshotCommand() *cli.Command {
	return &cli.Command{
		Name: "snapshot", Usage: "save all events and policies to a file, and restore them",
		Description: `A snapshot contains the policies, revocations, consumers and every retained or pending event acknowledged
before it started. Webhooks are optional. It excludes keys and presence.
FILE - is standard output or input. save compresses a FILE named *.gz; restore and inspect read gzip.`,
		Subcommands: []*cli.Command{
			{
				Name: "save", Usage: "write a snapshot", ArgsUsage: "FILE", Action: withClient(1, saveSnapshot),
				Flags: append(clientFlags(),
					&cli.BoolFlag{Name: "webhooks", Usage: "include webhooks, without their secrets and header values"},
					&cli.BoolFlag{Name: "webhook-secrets", Usage: "include webhooks with their secrets and header values, unencrypted"},
					&cli.BoolFlag{Name: "stale", Usage: "save the node's own state even if it cannot reach a quorum; acknowledged events may be missing"},
				),
			},
			{
				Name: "restore", Usage: "restore a snapshot into a cluster that does not have its topics yet", ArgsUsage: "FILE",
				Description: `Consumers and webhooks that the cluster already has get the restored events as new ones.
The command names them before it writes anything, and asks for confirmation.`,
				Flags: append(clientFlags(),
					&cli.StringSliceFlag{Name: "topic", Usage: "restore only `TOPIC`, or the topics of a pattern, with their pending events and Web Push devices; repeatable"},
					&cli.BoolFlag{Name: "no-webhooks", Usage: "skip the snapshot's webhooks, so that a copy of a cluster calls no endpoints"},
					&cli.BoolFlag{Name: "scheduled-only", Usage: "restore only the pending events, also into topics that exist"},
					forceFlag(),
				),
				Action: withClient(1, restoreSnapshot),
			},
			{
				Name: "inspect", Usage: "verify a snapshot and list its topics", ArgsUsage: "FILE",
				Flags: []cli.Flag{outputFlag()}, Action: withPrinter(anyNumber, inspectSnapshot),
			},
		},
	}
}

// snapshotFile is the one argument of the commands.
func snapshotFile(c *cli.Context) (string, error) {
	if c.Args().Len() != 1 {
		return "", usage.New("name the snapshot's file", usage.HelpFor(c))
	}
	return c.Args().First(), nil
}

func saveSnapshot(c *cli.Context, cl *client.Client, p *printer) error {
	path, err := snapshotFile(c)
	if err != nil {
		return err
	}
	if isStandardOutput(c, path) {
		p.out = c.App.ErrWriter
	}
	var result client.BackupResult
	size, err := writeSnapshot(c, path, func(w io.Writer) (err error) {
		saving := newProgress(c.App.ErrWriter, "saved", "events")
		defer saving.line.clear()
		result, err = cl.Admin().Backup(c.Context, w, client.BackupOptions{
			Revocations: mayReadRevocations(c, cl), Webhooks: c.Bool("webhooks") || c.Bool("webhook-secrets"), WebhookSecrets: c.Bool("webhook-secrets"),
			Consumers: mayReadConsumers(c, cl), Stale: c.Bool("stale"),
			Progress: func(done, total uint64) { saving.pass(float64(done), float64(total)) },
		})
		return err
	})
	if err != nil {
		return fmt.Errorf("save %s: %w", path, err)
	}
	saved := struct {
		File string `json:"file"`
		client.BackupResult
		Bytes int64 `json:"bytes"`
	}{path, result, size}
	if c.Bool("stale") {
		warnf(c, "saved with --stale, so the snapshot %s", staleRisk)
	}
	if result.UnsavedTopics > 0 {
		warnf(c, "could not save %s, whose events were replaced faster than the backup could read; retry with a faster connection or destination, or with less publishing", counted(uint64(result.UnsavedTopics), "topic"))
	}
	noteSnapshotExtras(c, "saved", result.Webhooks, result.Revocations, result.Consumers, result.Scheduled)
	return list(p, saved, []any{saved}, []string{"FILE", "EVENTS", "BYTES"}, func(any) []string {
		return []string{path, fmt.Sprint(result.Events), fmt.Sprint(size)}
	})
}

// mayReadRevocations warns instead of failing, since a backup without revocations is better than none.
func mayReadRevocations(c *cli.Context, cl *client.Client) bool {
	denied := false
	cl.Admin().Revocations(c.Context)(func(_ protocol.Revocation, err error) bool {
		denied = protocol.CodeOf(err) == protocol.Forbidden
		return false
	})
	if denied {
		warnf(c, "revocations are not saved; that needs the admin permission on %s", protocol.RevocationsTopic)
	}
	return !denied
}

// mayReadConsumers is mayReadRevocations for consumers.
func mayReadConsumers(c *cli.Context, cl *client.Client) bool {
	_, err := cl.Admin().Consumers(c.Context, "", 1)
	denied := protocol.CodeOf(err) == protocol.Forbidden
	if denied {
		warnf(c, "consumers are not saved; that needs the admin permission on %s", protocol.ConsumersTopic)
	}
	return !denied
}

func noteSnapshotExtras(c *cli.Context, verb string, webhooks, revocations, consumers, scheduled int) {
	if scheduled > 0 {
		_, _ = fmt.Fprintf(c.App.ErrWriter, "pushctl: %s %s\n", verb, counted(uint64(scheduled), "pending event"))
	}
	if consumers > 0 {
		_, _ = fmt.Fprintf(c.App.ErrWriter, "pushctl: %s %s\n", verb, counted(uint64(consumers), "consumer"))
	}
	if webhooks+revocations > 0 {
		_, _ = fmt.Fprintf(c.App.ErrWriter, "pushctl: %s %s and %s\n", verb, counted(uint64(webhooks), "webhook"), counted(uint64(revocations), "revocation"))
	}
}

func restoreSnapshot(c *cli.Context, cl *client.Client, p *printer) error {
	path, err := snapshotFile(c)
	if err != nil {
		return err
	}
	var only []protocol.Selector
	if topics := c.StringSlice("topic"); len(topics) > 0 {
		if only, err = protocol.ParseSelectors(topics); err != nil {
			return err
		}
	}
	source, err := openSnapshot(c, path)
	if err != nil {
		return err
	}
	defer source.close()
	f, err := source.keep()
	if err != nil {
		return err
	}
	survey := newRestoreSurvey(c, cl, only)
	if err := source.read(c, survey.add); err != nil {
		return err // a damaged one is not begun with
	}
	if survey.scheduledOnly && survey.scheduled == 0 {
		return protocol.NoSuchSchedule.Errorf("%s has no pending events to restore; to list its topics: pushctl snapshot inspect %s", path, path)
	}
	if len(only) > 0 && len(survey.ages) == 0 && survey.scheduled == 0 {
		return protocol.NoSuchTopic.Errorf("%s has no events of %s; to list its topics: pushctl snapshot inspect %s", path, strings.Join(c.StringSlice("topic"), ", "), path)
	}
	info, err := f.Stat()
	if err != nil {
		return err
	}
	o := client.RestoreOptions{Topics: only, NoWebhooks: c.Bool("no-webhooks"), ScheduledOnly: survey.scheduledOnly}
	if err := cl.Admin().CheckRestore(c.Context, io.NewSectionReader(f, 0, info.Size()), o); err != nil {
		if survey.scheduled > 0 && protocol.CodeOf(err) == protocol.Conflict {
			err = fmt.Errorf("%w\nif an earlier restore of this snapshot stopped at its pending events, keep the topic and add --scheduled-only", err)
		}
		return fmt.Errorf("nothing was restored: %w", err)
	}
	if err := survey.announce(c); err != nil {
		return err
	}
	sorted, err := wire.SortSnapshot(io.NewSectionReader(f, 0, info.Size()))
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	restoring := newProgress(c.App.ErrWriter, "restored", "MB")
	result, err := cl.Admin().Restore(c.Context, &progressReader{Reader: sorted, progress: restoring, total: float64(info.Size())}, o)
	restoring.line.clear()
	return printRestore(c, p, result, err)
}

func printRestore(c *cli.Context, p *printer, result client.RestoreReport, err error) error {
	noteSnapshotExtras(c, "restored", result.Webhooks, result.Revocations, result.Consumers, result.Scheduled)
	if result.ScheduledSkipped > 0 {
		warnf(c, "skipped %s whose key has another event or whose topic has ended", counted(uint64(result.ScheduledSkipped), "pending event"))
	}
	if result.DisabledWebhooks > 0 {
		warnf(c, "%d webhooks are disabled; 'pushctl webhooks info ID' shows why", result.DisabledWebhooks)
	}
	if result.Retimed > 0 {
		warnf(c, "%d events got a new time, because their partitions had newer entries or the cluster's clock is behind; restore into a new cluster to keep all times", result.Retimed)
	}
	if result.ScheduledLeft > 0 {
		return fmt.Errorf("%w\nrun the same command again to resume; if it fails again, add --scheduled-only", err)
	}
	if done := result.Restored + result.Known; err != nil && done > 0 {
		return fmt.Errorf("%w\n%d events were restored; run the same command again to resume", err, done)
	}
	if err != nil {
		return err
	}
	return list(p, result, []client.RestoreReport{result}, []string{"RESTORED"}, func(r client.RestoreReport) []string {
		return []string{fmt.Sprint(r.Restored + r.Known)}
	})
}

// topicOfSnapshot is a line of what inspect prints.
type topicOfSnapshot struct {
	Topic  string    `json:"topic"`
	Events uint64    `json:"events"`
	First  uint64    `json:"first_offset"`
	Last   uint64    `json:"last_offset"`
	Bytes  int       `json:"bytes"`
	Newest time.Time `json:"newest,omitzero"` // zero if the topic has only pending events

	Scheduled int `json:"scheduled,omitempty"` // pending events, which the other fields exclude
}

// snapshotTopics summarizes a snapshot's topics, by name.
type snapshotTopics map[string]*topicOfSnapshot

func (s snapshotTopics) add(part wire.SnapshotPart) {
	if e := part.Event; e != nil {
		t := s.named(e.Topic)
		t.Events++
		t.First = cmp.Or(t.First, e.Offset)
		t.Last, t.Bytes, t.Newest = e.Offset, t.Bytes+len(e.Data), time.Unix(0, e.Time).UTC()
	}
}

func (s snapshotTopics) named(topic string) *topicOfSnapshot {
	if s[topic] == nil {
		s[topic] = &topicOfSnapshot{Topic: topic}
	}
	return s[topic]
}

func (t topicOfSnapshot) cells() []string {
	newest := "-"
	if t.Events > 0 {
		newest = formatTime(t.Newest)
	}
	return []string{t.Topic, fmt.Sprint(t.Events), fmt.Sprint(t.First), fmt.Sprint(t.Last), fmt.Sprint(t.Bytes), newest, fmt.Sprint(t.Scheduled)}
}

// snapshotExtras counts what a snapshot has besides events and policies.
type snapshotExtras struct {
	Webhooks    int  `json:"webhooks,omitempty"`
	Secrets     bool `json:"webhook_secrets,omitempty"`
	Revocations int  `json:"revocations,omitempty"`
	Consumers   int  `json:"consumers,omitempty"`
	Scheduled   int  `json:"scheduled,omitempty"`
}

func (x *snapshotExtras) add(part wire.SnapshotPart) {
	if w := part.Webhook; w != nil {
		x.Webhooks, x.Secrets = x.Webhooks+1, x.Secrets || w.Spec.Secret != ""
	} else if part.Revocation != nil {
		x.Revocations++
	} else if part.Consumer != nil {
		x.Consumers++
	}
}

func inspectSnapshot(c *cli.Context, p *printer) error {
	path, err := snapshotFile(c)
	if err != nil {
		return err
	}
	source, err := openSnapshot(c, path)
	if err != nil {
		return err
	}
	defer source.close()
	var extras snapshotExtras
	var head wire.SnapshotHead
	var schedule wire.SnapshotSchedule
	topics := snapshotTopics{}
	err = source.read(c, func(part wire.SnapshotPart) error {
		extras.add(part)
		if part.Head != nil {
			head = *part.Head
		}
		topics.add(part)
		schedule.Add(part)
		return nil
	})
	if err != nil {
		return err
	}
	for _, pending := range schedule.Pending() {
		topics.named(pending.Event.Topic).Scheduled++
		extras.Scheduled++
	}
	rows := make([]topicOfSnapshot, 0, len(topics))
	for _, t := range topics {
		rows = append(rows, *t)
	}
	slices.SortFunc(rows, func(a, b topicOfSnapshot) int { return cmp.Compare(a.Topic, b.Topic) })
	_, _ = fmt.Fprintf(c.App.ErrWriter, "pushctl: snapshot verified; taken %s from cluster %s with %d partitions and %d policies\n",
		formatTime(head.Taken), head.ClusterID, head.Partitions, len(head.Policies))
	noteSnapshotExtras(c, "it contains", extras.Webhooks, extras.Revocations, extras.Consumers, extras.Scheduled)
	if extras.Secrets {
		_, _ = fmt.Fprintln(c.App.ErrWriter, "pushctl: it contains unencrypted webhook secrets")
	}
	whole := struct {
		wire.SnapshotHead
		snapshotExtras
		Topics []topicOfSnapshot `json:"topics"`
	}{head, extras, rows}
	columns := []string{"TOPIC", "EVENTS", "FIRST", "LAST", "BYTES", "NEWEST"}
	if extras.Scheduled > 0 {
		columns = append(columns, "PENDING")
	}
	return list(p, whole, rows, columns, func(t topicOfSnapshot) []string { return t.cells()[:len(columns)] })
}
