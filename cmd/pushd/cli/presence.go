package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

func presenceCommand() *cli.Command {
	return &cli.Command{
		Name: "presence", Usage: "list the members of a topic, or watch them join and leave", ArgsUsage: "TOPIC",
		Description: "--watch prints the current members (=), then each join (+), leave (-) and update (~), or the server's\nmessages with -o json or ndjson. Watching does not join the topic. Exits with 0 on SIGINT and SIGTERM.",
		Flags: append(clientFlags(),
			&cli.BoolFlag{Name: "watch", Aliases: []string{"w"}, Usage: "watch members join and leave"},
			&cli.DurationFlag{Name: "timeout", Usage: "with --watch: exit after this `TIME`"},
			&cli.BoolFlag{Name: "count", Usage: "print only the number of members"},
			&cli.StringFlag{Name: "after", Usage: "start after member `ID`, the \"next\" of the previous page"},
			&cli.IntFlag{Name: "limit", Value: protocol.MaxPageMembers, Usage: "list at most `N` members"},
		),
		Action: withClient(1, runPresence),
	}
}

func runPresence(c *cli.Context, cl *client.Client, p *printer) error {
	topic := c.Args().First()
	switch {
	case topic == "":
		return usage.New("specify a topic", "pushctl presence --help")
	case c.Bool("watch"):
		return watchPresence(c, cl, p, topic)
	case c.Bool("count"):
		return countPresence(c, cl, p, topic)
	}
	whole, err := cl.Presence(c.Context, topic, c.String("after"), c.Int("limit"))
	if err != nil {
		return err
	}
	if whole.Next != "" {
		_, _ = fmt.Fprintf(c.App.ErrWriter, "pushctl: %d members in total; continue with --after %s\n", whole.Count, shellWord(whole.Next))
	}
	return list(p, whole, whole.Members, []string{"MEMBER", "CONNECTIONS", "SINCE", "NODES", "INFO", "STATUS"}, func(m protocol.Member) []string {
		return []string{m.ID, fmt.Sprint(m.Connections), formatTime(m.Since), strings.Join(m.Nodes, ", "), string(m.Info), string(m.Status)}
	})
}

// shellWord quotes a client's text for a command line that the operator may paste.
func shellWord(s string) string {
	if strings.Trim(s, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-:@") == "" {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

func countPresence(c *cli.Context, cl *client.Client, p *printer, topic string) error {
	n, err := cl.PresenceCount(c.Context, topic)
	if err != nil {
		return err
	}
	return p.show(map[string]any{"topic": topic, "count": n}, fmt.Sprint(n))
}

func watchPresence(c *cli.Context, cl *client.Client, p *printer, topic string) error {
	ctx, cancel := withTimeout(c)
	defer cancel()
	var printErr error
	sub, err := subscribe(ctx, cl, client.SubscribeOptions{
		Topics: []string{topic}, Presence: &client.Presence{WatchOnly: true}, OnGap: func(protocol.Gap) {},
		OnPresence: func(change protocol.Presence) {
			if printErr = printPresence(p, &change); printErr != nil {
				cancel()
			}
		},
	}, lossWarning(c))
	if err == nil {
		defer sub.Close()
		for err == nil {
			_, err = sub.Next(ctx)
		}
	}
	switch {
	case printErr != nil:
		return printErr
	case c.Context.Err() != nil, errors.Is(err, context.DeadlineExceeded):
		return nil
	}
	return err
}

func printPresence(p *printer, change *protocol.Presence) error {
	var lines strings.Builder
	for _, k := range []struct {
		sign string
		list []protocol.Member
	}{{"=", change.Members}, {"+", change.Joined}, {"-", change.Left}, {"~", change.Updated}} {
		for _, m := range k.list {
			fmt.Fprintf(&lines, "%s %s", k.sign, m.ID)
			if len(m.Info) > 0 {
				fmt.Fprintf(&lines, " %s", m.Info)
			}
			if len(m.Status) > 0 {
				fmt.Fprintf(&lines, " status=%s", m.Status)
			}
			lines.WriteByte('\n')
		}
	}
	return p.show(change, fmt.Sprintf("%s  %d in %s", &lines, change.Count, change.Topic))
}
