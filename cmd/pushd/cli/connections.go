package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

func connectionsCommand() *cli.Command {
	return listNoun("connections", "list the client connections of all nodes", connectionFlags, withClient(0, listConnections), &cli.Command{
		Name: "rm", Usage: "close a connection; to keep its client out, revoke its token", ArgsUsage: "ID", Flags: clientFlags(),
		Action: withClient(1, func(c *cli.Context, cl *client.Client, _ *printer) error {
			if c.Args().First() == "" {
				return usage.New("name the connection by its ID; 'pushctl connections ls' lists them", usage.HelpFor(c))
			}
			return cl.Admin().Disconnect(c.Context, c.Args().First())
		}),
	})
}

func connectionFlags() []cli.Flag {
	return append(clientFlags(),
		&cli.StringFlag{Name: "topic", Usage: "only subscribers of `TOPIC`, or of any topic of a pattern"},
		&cli.StringFlag{Name: "sub", Usage: "only connections of the user with this `NAME`"},
		&cli.StringFlag{Name: "node", Usage: "only connections to `NODE`"},
		&cli.StringFlag{Name: "after", Usage: "start after `ID`, the previous page's \"next\" value"},
		&cli.IntFlag{Name: "limit", Value: protocol.DefaultPageEvents, Usage: "list at most `N` connections"},
	)
}

func listConnections(c *cli.Context, cl *client.Client, p *printer) error {
	page, err := cl.Admin().Connections(c.Context, protocol.ConnectionQuery{
		Node: c.String("node"), Topic: c.String("topic"), Sub: c.String("sub"), After: c.String("after"), Limit: c.Int("limit"),
	})
	if err != nil {
		return err
	}
	warnOfMissing(c, page.Missing)
	if page.Next != "" {
		_, _ = fmt.Fprintf(c.App.ErrWriter, "pushctl: %d connections in total; continue with --after %s\n", page.Total, shellWord(page.Next))
	}
	head := []string{"ID", "ADDRESS", "SUB", "TRANSPORT", "SINCE", "BUFFERED", "TOPICS"}
	if slices.ContainsFunc(page.Connections, func(v protocol.Connection) bool { return len(v.Filters) > 0 || v.Filters == nil }) {
		head = append(head, "FILTERS")
	}
	return list(p, page, page.Connections, head, func(v protocol.Connection) []string {
		topics := strings.Join(v.Topics, " ")
		if more := v.TopicCount - len(v.Topics); more > 0 {
			topics += fmt.Sprintf(" and %d more", more)
		}
		filters := orDash(strings.Join(v.Filters, " "))
		if v.Filters == nil {
			filters = "unknown"
		}
		return []string{v.ID, orDash(v.Addr), orDash(v.Sub), string(v.Transport), formatTime(v.Since), fmt.Sprint(v.PendingBytes), orDash(topics), filters}[:len(head)]
	})
}

func warnOfMissing(c *cli.Context, nodes []string) {
	if len(nodes) > 0 {
		warnf(c, "the list excludes %s: no response", strings.Join(nodes, ", "))
	}
}
