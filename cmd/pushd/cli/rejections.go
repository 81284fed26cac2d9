package cli

import (
	"fmt"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/input"
)

func rejectionsCommand() *cli.Command {
	return listNoun("rejections", "list recently refused connects, subscribes and publishes, with their causes", rejectionFlags, withClient(0, listRejections))
}

func rejectionFlags() []cli.Flag {
	return append(clientFlags(),
		&cli.StringFlag{Name: "topic", Usage: "only rejections for `TOPIC`, or for any topic of a pattern"},
		&cli.StringFlag{Name: "sub", Usage: "only rejections of the user with this `NAME`"},
		&cli.StringFlag{Name: "source", Usage: "only rejections of inbound webhooks to the source with this `NAME`"},
	)
}

func listRejections(c *cli.Context, cl *client.Client, p *printer) error {
	wanted, err := protocol.ParseSelector(c.String("topic"))
	if err != nil && c.IsSet("topic") {
		return err
	}
	all, err := cl.Admin().Rejections(c.Context)
	if err != nil {
		return err
	}
	warnOfMissing(c, all.Missing)
	all.Rejections = slices.DeleteFunc(all.Rejections, func(r protocol.Rejection) bool {
		topic, invalid := protocol.ParseSelector(r.Topic)
		return c.IsSet("sub") && r.Sub != c.String("sub") || c.IsSet("source") && r.Source != c.String("source") ||
			c.IsSet("topic") && (invalid != nil || !wanted.Covers(topic) && !topic.Covers(wanted))
	})
	hasSources := slices.ContainsFunc(all.Rejections, func(r protocol.Rejection) bool { return r.Source != "" })
	withSource := func(source string, cells ...string) []string {
		if !hasSources {
			return cells
		}
		return slices.Insert(cells, len(cells)-1, source)
	}
	head := withSource("SOURCE", "TIME", "NODE", "OPERATION", "TRANSPORT", "TOPIC", "SUB", "COUNT", "CODE", "DETAIL")
	return list(p, all, all.Rejections, head, func(r protocol.Rejection) []string {
		// Anyone can cause a rejection, so its text is escaped in pipes too.
		return withSource(orDash(input.EscapeLine(r.Source)),
			formatTime(r.Time), r.Node, string(r.Operation), string(r.Transport), orDash(input.EscapeLine(r.Topic)),
			orDash(input.EscapeLine(r.Sub)), fmt.Sprint(r.Count), string(r.Code), input.EscapeLine(r.Detail),
		)
	})
}
