package cli

import (
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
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
				Name: "set", Usage: "create or replace a policy; an omitted limit is never lowered", ArgsUsage: "PATTERN",
				Description: `A count or size limit at or above its default removes no event that a consumer or webhook has yet to finish.
If the policy deletes stored events, the command counts them first, and asks for confirmation.`,
				Flags: append(clientFlags(),
					&cli.StringFlag{Name: "max-age", Usage: "retain events for this `TIME`: 72h, 30d, unlimited or default (24h)"},
					&cli.StringFlag{Name: "max-events", Usage: "retain `N` events per topic: a number, unlimited or default (10000)"},
					&cli.StringFlag{Name: "max-bytes", Usage: "retain this `SIZE` per topic: 10MB, 1GiB, unlimited or default (64MiB)"},
					&cli.StringFlag{Name: "presence", Usage: "presence `MODE`: off, on or log"},
					&cli.StringFlag{Name: "when-full", Usage: "`MODE` when unfinished events reach --max-events or --max-bytes: drop the oldest, or reject publishes; with reject, a webhook keeps up to --max-bytes", DefaultText: "unchanged"},
					dryRunFlag(), forceFlag(),
				),
				Action: onPolicy(setPolicy),
			},
			{
				Name: "rm", Usage: "remove a policy; its topics fall back to the next matching policy or the defaults", ArgsUsage: "PATTERN",
				Flags:  append(clientFlags(), forceFlag(), dryRunFlag()),
				Action: onPolicy(removePolicy),
			},
		},
	}
}

func onPolicy(do func(c *cli.Context, cl *client.Client, p *printer, pattern string) error) cli.ActionFunc {
	return withClient(1, func(c *cli.Context, cl *client.Client, p *printer) error {
		if !c.Args().Present() {
			return usage.New("name the topic or pattern, such as 'orders.**'", usage.HelpFor(c))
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
