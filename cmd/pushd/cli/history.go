package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/input"
)

func historyCommand() *cli.Command {
	return &cli.Command{
		Name: "history", Usage: "print a topic's newest events, or those before an offset", ArgsUsage: "TOPIC",
		Description: "Prints one page, oldest first: one payload per line, or envelopes with -o json or ndjson.\nTo read forward, use pushctl subscribe TOPIC --after earliest.",
		Flags: append(slices.Concat(clientFlags(), filterFlags()),
			&cli.StringFlag{Name: "before", Value: "latest", Usage: "print the events before this `OFFSET`"},
			&cli.IntFlag{Name: "limit", Value: protocol.DefaultPageEvents, Usage: "print at most `N` events, up to 1000"},
		),
		Action: withClient(1, runHistory),
	}
}

func runHistory(c *cli.Context, cl *client.Client, p *printer) (err error) {
	if !c.Args().Present() {
		return usage.New("name the topic to read", "pushctl history --help")
	}
	if s, err := protocol.ParseSelector(c.Args().First()); err == nil && s.Pattern() {
		return usage.New(fmt.Sprintf("history reads one topic, and %s is a pattern; to read its topics: pushctl subscribe %s --after earliest", s, shellWord(s.String())), usage.HelpFor(c))
	}
	if err := protocol.CheckTopic(c.Args().First()); err != nil {
		return err
	}
	o := client.ReadOptions{Topics: c.Args().Slice(), Before: c.String("before"), Limit: c.Int("limit")}
	if o.Types, o.Headers, err = readFilter(c); err != nil {
		return err
	}
	page, err := cl.Read(c.Context, o)
	if err != nil {
		return err
	}
	reportGaps(c, page.Gaps...)
	if !page.UpToDate && (o.Before == "latest" || !isCurrent(c, cl, o.Topics)) {
		warnf(c, "the node cannot confirm that it is current, so this page %s", staleRisk)
	}
	for i := range page.Events {
		if err := printEvent(c, p, &page.Events[i]); err != nil {
			return err
		}
	}
	if page.HasOlder {
		_, _ = fmt.Fprintf(c.App.ErrWriter, "pushctl: there are older events; continue with --before %s\n", page.Before)
	} else if page.OlderExpired {
		_, _ = fmt.Fprintln(c.App.ErrWriter, "pushctl: older events have expired")
	}
	return nil
}

const staleRisk = "may lack acknowledged events and contain deleted ones"

// isCurrent reads a topic's newest page, the only backward page that can be up to date.
func isCurrent(c *cli.Context, cl *client.Client, topic []string) bool {
	newest, err := cl.Read(c.Context, client.ReadOptions{Topics: topic, Before: "latest", Limit: 1})
	return err == nil && newest.UpToDate
}

func filterFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringSliceFlag{Name: "type", Usage: "only events of this `TYPE` or pattern, such as order.*; repeatable or comma-separated"},
		&cli.StringSliceFlag{Name: "header", Aliases: []string{"H"}, Usage: "only events with the header `NAME:VALUE`; repeatable, and values of one name are alternatives"},
	}
}

// readFilter returns the values of filterFlags.
func readFilter(c *cli.Context) (types []string, headers map[string][]string, err error) {
	headers = map[string][]string{}
	for _, term := range c.StringSlice("header") {
		at := strings.IndexAny(term, ":=")
		if at < 0 {
			return nil, nil, usage.New(fmt.Sprintf("--header: %q is not NAME:VALUE", term), "pushctl "+c.Command.Name+" --help")
		}
		name := strings.TrimSpace(term[:at])
		headers[name] = append(headers[name], strings.TrimSpace(term[at+1:]))
	}
	return input.List(c.StringSlice("type")...), headers, nil
}
