package cli

import (
	"fmt"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/retention"
)

func policiesCommand() *cli.Command {
	return &cli.Command{
		Name: "policies", Usage: "manage retention policies",
		Flags: append(clientFlags(), staleFlag()), Action: withClient(0, listPolicies),
		Subcommands: []*cli.Command{
			{Name: "ls", Usage: "list the policies, the most specific first", Flags: append(clientFlags(), staleFlag()), Action: withClient(0, listPolicies)},
			{
				Name: "set", Usage: "create or replace a policy; an omitted limit gets its default, unless the limit in force is higher", ArgsUsage: "PATTERN",
				Flags: append(clientFlags(),
					&cli.StringFlag{Name: "max-age", Usage: "retain events for this `TIME`: 72h, 30d, unlimited or default (24h)"},
					&cli.StringFlag{Name: "max-events", Usage: "retain `N` events per topic: a number, unlimited or default (10000)"},
					&cli.StringFlag{Name: "max-bytes", Usage: "retain this `SIZE` per topic: 10MB, 1GiB, unlimited or default (64MiB)"},
					&cli.StringFlag{Name: "presence", Usage: "presence `MODE`: off, on or log"},
					&cli.StringFlag{Name: "when-full", Usage: "`MODE` when a consumer's unfinished events reach --max-events or --max-bytes: drop the oldest, or reject publishes", DefaultText: "the mode in force, at first drop"},
					dryRunFlag(),
				),
				Action: onPolicy(setPolicy),
			},
			{
				Name: "rm", Usage: "remove a policy; its topics fall back to the next matching policy or the defaults", ArgsUsage: "PATTERN",
				Flags:  append(clientFlags(), &cli.BoolFlag{Name: "force", Usage: "skip the check for events that would be deleted, and its confirmation on a terminal"}, dryRunFlag()),
				Action: onPolicy(removePolicy),
			},
		},
	}
}

func setPolicy(c *cli.Context, cl *client.Client, p *printer, pattern string) error {
	if _, err := protocol.ParseSelector(pattern); err != nil {
		return err
	}
	all, err := cl.Admin().Policies(c.Context)
	if err != nil {
		return err
	}
	change := retention.Change{
		MaxAge: c.String("max-age"), MaxEvents: c.String("max-events"), MaxBytes: c.String("max-bytes"), Presence: c.String("presence"), WhenFull: c.String("when-full"),
	}
	inForce := retention.Inherit(all.Policies, pattern)
	policy, err := change.Apply(aboveDefaults(inForce), retention.LimitsOf(inForce))
	if err != nil {
		return err
	}
	after := append(withoutPolicy(all.Policies, pattern), policy)
	slices.SortFunc(after, func(a, b protocol.Policy) int { return retention.Compare(a.Pattern, b.Pattern) })
	lost := policyChange{cl, pattern, all.Policies, after}.loss(c.Context)
	if c.Bool("dry-run") {
		_, _ = fmt.Fprintln(c.App.ErrWriter, "limits would be:", describeLimits(policy))
		warnWithoutHolder(c, cl, policy)
		return lost.preview(p)
	}
	if policy, err = cl.Admin().PutPolicy(c.Context, policy); err != nil {
		return err
	}
	lost.report(c)
	policy = retention.WithDefaults(policy)
	warnOfResets(c, retention.WithDefaults(inForce), policy)
	warnWithoutHolder(c, cl, policy)
	return printPolicies(p, policy, []protocol.Policy{policy})
}

// aboveDefaults returns a policy with only those limits of p that a reset would lower. It keeps WhenFull, whose reset would drop events too,
// and the bound of a policy that rejects.
func aboveDefaults(p protocol.Policy) protocol.Policy {
	kept, limits := protocol.Policy{Pattern: p.Pattern, WhenFull: p.WhenFull}, retention.LimitsOf(p)
	if limits.Age > retention.DefaultAge {
		kept.MaxAge = p.MaxAge
	}
	rejects := p.WhenFull == protocol.WhenFullReject
	if limits.Events > retention.DefaultEvents || rejects {
		kept.MaxEvents = p.MaxEvents
	}
	if limits.Bytes > retention.DefaultBytes || rejects {
		kept.MaxBytes = p.MaxBytes
	}
	return kept
}

func warnOfResets(c *cli.Context, before, after protocol.Policy) {
	from, to := policyCells(before)[1:], policyCells(after)[1:]
	for i, flag := range []string{"max-age", "max-events", "max-bytes", "presence"} {
		if !c.IsSet(flag) && from[i] != to[i] {
			warnf(c, "--%s was omitted, so it changes from %s to the default, %s", flag, from[i], to[i])
		}
	}
}

func onPolicy(do func(c *cli.Context, cl *client.Client, p *printer, pattern string) error) cli.ActionFunc {
	return withClient(1, func(c *cli.Context, cl *client.Client, p *printer) error {
		if !c.Args().Present() {
			return &usage{"name the topic or pattern, such as 'orders.**'", helpFor(c)}
		}
		return do(c, cl, p, c.Args().First())
	})
}

func listPolicies(c *cli.Context, cl *client.Client, p *printer) error {
	all, err := cl.Admin().Policies(c.Context)
	if err != nil {
		return err
	}
	return printPolicies(p, all, all.Policies)
}

func printPolicies(p *printer, whole any, rows []protocol.Policy) error {
	return list(p, whole, rows, []string{"PATTERN", "MAX AGE", "MAX EVENTS", "MAX BYTES", "PRESENCE", "WHEN FULL"}, policyCells)
}

func policyCells(v protocol.Policy) []string {
	number := func(n uint64) string {
		switch {
		case n == 0:
			return "-"
		case n >= retention.UnlimitedCount:
			return "unlimited"
		}
		return fmt.Sprint(n)
	}
	if retention.LimitsOf(v).Age == retention.UnlimitedAge {
		v.MaxAge = "unlimited"
	}
	return []string{v.Pattern, orDash(v.MaxAge), number(v.MaxEvents), number(v.MaxBytes), orDash(v.Presence), orDash(v.WhenFull)}
}
