package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/input"
	"github.com/pushd/pushd/protocol/retention"
)

func consumersCommand() *cli.Command {
	consumers := recipient[protocol.Consumer]{
		noun: "consumer", argument: "NAME", missing: "name the consumer; 'pushctl consumers ls' lists them", print: printConsumer,
		eraseDead: (*client.Admin).EraseConsumerDeadLetters, delete: (*client.Admin).DeleteConsumer, readDead: (*client.Admin).ConsumerDeadLetters,
		replayAfter: (*client.Admin).ReplayConsumer, redeliverAfter: (*client.Admin).RedeliverConsumer,
		get: (*client.Admin).Consumer, discarded: discardedWithConsumer, holder: consumerHolder,
	}
	info := consumers.command("info", "show one consumer and its oldest events", []cli.Flag{staleFlag()}, showConsumer)
	info.Aliases = []string{"show"}
	return &cli.Command{
		Name: "consumers", Usage: "share events among workers: create, watch and control consumers",
		Flags: listConsumerFlags(), Action: withClient(0, listConsumers),
		Subcommands: append([]*cli.Command{
			{Name: "ls", Usage: "list consumers", Flags: listConsumerFlags(), Action: withClient(0, listConsumers)},
			{
				Name: "add", Usage: "create a consumer, or update its lease and attempts; prints the limits on its backlog", ArgsUsage: "NAME TOPIC…",
				Flags: append(clientFlags(),
					&cli.StringSliceFlag{Name: "type", Usage: "deliver only events of `TYPE`, or of a pattern such as 'order.*'; repeatable or comma-separated"},
					&cli.StringFlag{Name: "after", Usage: "start `POSITION` of a new consumer: latest (default), earliest, a cursor, -N, @time or @10m"},
					&cli.StringFlag{Name: "ordering", Usage: "`MODE`: parallel (default), or ordered within each topic"},
					&cli.StringFlag{Name: "lease", Usage: "reserve an event for its worker for this `TIME`, 1s to 12h (default: 30s)"},
					&cli.IntFlag{Name: "max-attempts", Usage: "dead-letter an event after `N` failed attempts", DefaultText: "24"},
				),
				Action: withClient(anyNumber, addConsumer),
			},
			info, consumers.rm("delete a consumer and its dead letters; retention can then remove its unfinished events"),
			consumers.deadLetters(), consumers.replay(), consumers.redeliver(), consumers.eraseDeadLetters(),
		}, consumerEventCommands(consumers)...),
	}
}

func discardedWithConsumer(v protocol.Consumer) string {
	text := counted(v.Lag.Events, "unfinished event") + " and " + counted(v.DeadLetters, "dead letter")
	if v.Lag.Events > 0 {
		text += "; the events stay in their topics only as long as retention or another consumer or webhook keeps them"
	}
	return text
}

func listConsumerFlags() []cli.Flag {
	return append(clientFlags(),
		&cli.StringFlag{Name: "after", Usage: "start after `NAME`, the previous page's \"next\" value"},
		&cli.IntFlag{Name: "limit", Value: 100, Usage: "list at most `N` consumers"},
		staleFlag(),
	)
}

func addConsumer(c *cli.Context, cl *client.Client, p *printer) error {
	if c.Args().Len() < 2 {
		return usage.New("name the consumer and at least one topic or pattern, such as billing 'orders.**'", usage.HelpFor(c))
	}
	if c.IsSet("max-attempts") && c.Int("max-attempts") < 1 {
		return usage.New("--max-attempts must be at least 1", usage.HelpFor(c))
	}
	if err := protocol.CheckConsumerName(c.Args().First()); err != nil {
		return err
	}
	consumer, err := cl.Admin().PutConsumer(c.Context, c.Args().First(), protocol.ConsumerSpec{
		Topics: input.List(c.Args().Tail()...), Types: input.List(c.StringSlice("type")...), After: c.String("after"),
		Ordering: c.String("ordering"), Lease: c.String("lease"), MaxAttempts: c.Int("max-attempts"),
	})
	if err := printConsumer(p, consumer, err); err != nil {
		return err
	}
	explainBacklog(c, cl, consumer.Topics)
	return nil
}

// explainBacklog says what happens to a consumer's unfinished events when they accumulate.
func explainBacklog(c *cli.Context, cl *client.Client, selectors []string) {
	all, err := cl.Admin().Policies(c.Context)
	if err != nil {
		warnf(c, "cannot read the policies, so the following assumes that there are none: %v", err)
	}
	for _, refusing := range []bool{true, false} {
		some := slices.DeleteFunc(slices.Clone(selectors), func(s string) bool { return causesRefusals(s) != refusing })
		for _, policy := range policiesFor(all.Policies, some) {
			_, _ = fmt.Fprintln(c.App.ErrWriter, describeHold(retention.Decide(policy.Pattern, retention.Covering(all.Policies, policy.Pattern)), some, refusing))
		}
	}
}

// describeHold says how a rule treats the unfinished events of selectors that all cause refusals, or all do not.
func describeHold(r retention.Rule, selectors []string, refusing bool) string {
	cells := policyCells(protocol.Policy{MaxAge: r.InForce().MaxAge, MaxEvents: r.Backlog.Events, MaxBytes: r.Backlog.Bytes})
	age, name, size := cells[1], cmp.Or(r.Policy.Pattern, "defaults"), "max bytes "+cells[3]
	if r.Backlog.Age == retention.DefaultBacklogAge {
		age = "14d"
	}
	if r.Backlog.Bytes == retention.DefaultBacklogBytes {
		size = "1 GiB"
	}
	var limits []string
	if r.Backlog.Events < retention.UnlimitedCount {
		limits = append(limits, "max events "+cells[2])
	}
	if r.Backlog.Bytes < retention.UnlimitedCount && (r.DropsBytes || r.Policy.MaxBytes != 0 && !r.DropsEvents) {
		limits = append(limits, size)
	}
	kept, bound := "unfinished events are kept up to max age "+age, cmp.Or(strings.Join(limits, " or "), size)
	full := "a topic refuses publishes at " + bound
	if !refusing {
		full = fmt.Sprintf("no publish is refused for %s, so a topic drops the oldest at %s", strings.Join(selectors, " "), size)
	}
	if len(limits) > 0 && (r.DropsEvents || r.DropsBytes) {
		return fmt.Sprintf("%s, but are dropped beyond %s (%s); with --when-full reject, %s", kept, bound, name, full)
	}
	return fmt.Sprintf("%s; %s (%s)", kept, full, name)
}

// policiesFor returns the policies in force for any topic of the selectors. The zero Policy stands for the defaults.
func policiesFor(policies []protocol.Policy, selectors []string) (found []protocol.Policy) {
	for _, selector := range selectors {
		moreSpecific := slices.DeleteFunc(slices.Clone(policies), func(p protocol.Policy) bool {
			return retention.Compare(p.Pattern, selector) >= 0 || !protocol.WebhookQuery{Topic: selector}.Match("", []string{p.Pattern})
		})
		for _, p := range append(moreSpecific, retention.Governing(policies, selector)...) {
			if !slices.ContainsFunc(found, func(f protocol.Policy) bool { return f.Pattern == p.Pattern }) {
				found = append(found, p)
			}
		}
	}
	return found
}

func listConsumers(c *cli.Context, cl *client.Client, p *printer) error {
	all, err := cl.Admin().Consumers(c.Context, c.String("after"), c.Int("limit"))
	if err != nil {
		return err
	}
	reportMore(c, all.Next)
	return list(p, all, all.Consumers, []string{"NAME", "STATE", "LAG", "OLDEST", "LEASED", "DEAD", "TOPICS", "REASON"}, func(v protocol.Consumer) []string {
		return []string{v.Name, v.State, fmt.Sprint(v.Lag.Events), oldest(v.Lag).String(), fmt.Sprint(v.Leased), fmt.Sprint(v.DeadLetters), strings.Join(v.Topics, " "), orDash(v.StateReason)}
	})
}

func printConsumer(p *printer, v protocol.Consumer, err error) error {
	if err != nil {
		return err
	}
	return printFields(p, v, [][2]string{
		{"name", v.Name},
		{"topics", strings.Join(v.Topics, " ")},
		{"types", strings.Join(v.Types, " ")},
		{"state", v.State},
		{"reason", v.StateReason},
		{"lag", describeBacklog(v)},
		{"leased", fmt.Sprint(v.Leased)},
		{"dead letters", fmt.Sprint(v.DeadLetters)},
		{"ordering", v.Ordering},
		{"lease", v.Lease},
		{"attempts", fmt.Sprint("at most ", v.MaxAttempts)},
	})
}
