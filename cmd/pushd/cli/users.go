package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/input"
)

func usersCommand() *cli.Command {
	return listNoun("users", "list the activity of each user, API key or address, and why it was last disconnected", userFlags, withClient(0, listUsers))
}

func userFlags() []cli.Flag {
	return append(clientFlags(),
		&cli.StringFlag{Name: "sub", Usage: "only the user, API key or address with this `NAME`"},
		&cli.StringFlag{Name: "node", Usage: "only what `NODE` has seen"},
		&cli.StringFlag{Name: "sort", Value: string(protocol.SortLastSeen), Usage: "order by `FIELD`: last_seen, or the last minute's requests, published or sent"},
		&cli.IntFlag{Name: "limit", Value: protocol.DefaultPageEvents, Usage: "list at most `N` users"},
	)
}

func listUsers(c *cli.Context, cl *client.Client, p *printer) error {
	q := protocol.UserQuery{Sub: c.String("sub"), Node: c.String("node"), Sort: protocol.UserSort(c.String("sort")), Limit: c.Int("limit")}
	all, err := cl.Admin().Users(c.Context, q)
	if err != nil {
		return err
	}
	if len(all.Missing) > 0 {
		warnf(c, "the list excludes %s: down or not responding", strings.Join(all.Missing, ", "))
	}
	if p.format != "json" && !all.CompleteSince.IsZero() {
		_, _ = fmt.Fprintf(c.App.ErrWriter, "pushctl: activity before %s may be missing\n", formatTime(all.CompleteSince))
	}
	withRank := func(rank string, cells ...string) []string {
		if q.Sort == protocol.SortLastSeen || q.Sort == "" {
			return cells
		}
		return slices.Insert(cells, 2, rank)
	}
	head := withRank("LAST MINUTE", "USER", "KIND", "CONNECTIONS", "REQUESTS", "PUBLISHED", "SENT", "GAPS", "TRANSPORTS", "NODES", "LAST SEEN", "LAST SENT", "LAST CLOSE")
	return list(p, all, all.Users, head, func(u protocol.User) []string {
		var transports []string
		for _, t := range u.Transports {
			transports = append(transports, string(t))
		}
		// Clients can name themselves, so a name is escaped in pipes too.
		return withRank(fmt.Sprint(q.Sort.Rank(u.Recent, u.LastSeen)), input.EscapeLine(u.Name()), kindOfUser(u.UserID),
			fmt.Sprint(u.Connections), fmt.Sprint(u.Requests), fmt.Sprint(u.Published), fmt.Sprint(u.Sent), fmt.Sprint(u.Gaps),
			strings.Join(transports, ","), strings.Join(u.Nodes, ","), orNone(u.LastSeen), orNone(u.LastSent), closeText(u.LastClose),
		)
	})
}

func kindOfUser(id protocol.UserID) string {
	switch {
	case id.Sub != "":
		return "sub"
	case id.Key != "":
		return "key"
	}
	return "addr"
}

func closeText(c *protocol.UserClose) string {
	if c == nil {
		return "-"
	}
	return fmt.Sprintf("%s %s %s", formatTime(c.Time), c.Transport, c.Reason)
}
