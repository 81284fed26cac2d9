package cli

import (
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/input"
)

func sourcesCommand() *cli.Command {
	return listNoun("sources", "list the providers that may send webhooks, with their recent rejections", clientFlags, withClient(0, listSources))
}

func listSources(c *cli.Context, cl *client.Client, p *printer) error {
	all, err := cl.Admin().Sources(c.Context)
	if err != nil {
		return err
	}
	warnOfMissing(c, all.Missing)
	return list(p, all, all.Sources, []string{"NAME", "SCHEME", "TOPIC", "SECRETS", "REJECTED", "LAST REJECTION"}, func(s protocol.Source) []string {
		last := "-"
		if r := s.LastRejection; r != nil {
			last = fmt.Sprintf("%s on %s: %s", formatTime(r.Time), r.Node, input.EscapeLine(r.Detail))
		}
		return []string{s.Name, s.Scheme, s.Topic, fmt.Sprint(s.Secrets), fmt.Sprint(s.Rejected), last}
	})
}
