package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/wire"
)

// recipient builds the commands that webhooks and consumers have in common. T describes one of them.
type recipient[T any] struct {
	noun, argument string
	missing        string // the error without the argument

	print                       func(*printer, T, error) error
	get                         func(*client.Admin, context.Context, string) (T, error)
	delete, eraseDead           func(*client.Admin, context.Context, string) error
	readDead                    func(*client.Admin, context.Context, string, string, int) (wire.Page, error)
	replayAfter, redeliverAfter func(*client.Admin, context.Context, string, string) (T, error)

	discarded func(T) string // what a deletion discards, after "with"
	holder    func(T) holder
}

// maxLookTime limits the requests that only add a remark to a command's result.
const maxLookTime = 3 * time.Second

// command is a command about one recipient.
func (r recipient[T]) command(name, usageText string, flags []cli.Flag, do func(*cli.Context, *client.Client, *printer, string) error) *cli.Command {
	return &cli.Command{
		Name: name, Usage: usageText, ArgsUsage: r.argument, Flags: append(clientFlags(), flags...),
		Action: withClient(1, func(c *cli.Context, cl *client.Client, p *printer) error {
			if c.Args().First() == "" {
				return usage.New(r.missing, usage.HelpFor(c))
			}
			return do(c, cl, p, c.Args().First())
		}),
	}
}

func (r recipient[T]) info() *cli.Command {
	command := r.command("info", "show one "+r.noun, []cli.Flag{staleFlag()}, func(c *cli.Context, cl *client.Client, p *printer, id string) error {
		v, err := r.get(cl.Admin(), c.Context, id)
		return r.print(p, v, err)
	})
	command.Aliases = []string{"show"}
	return command
}

func (r recipient[T]) rm(usageText string) *cli.Command {
	return r.command("rm", usageText, []cli.Flag{forceFlag()}, func(c *cli.Context, cl *client.Client, _ *printer, id string) error {
		ctx, cancel := context.WithTimeout(c.Context, maxLookTime)
		defer cancel()
		before, uncounted := r.get(cl.Admin(), ctx, id)
		risk := ""
		switch h, code := r.holder(before), protocol.CodeOf(uncounted); {
		case code == protocol.NoSuchConsumer || code == protocol.NoSuchWebhook || code == protocol.Unauthorized || code == protocol.Forbidden:
			// The deletion reports it.
		case uncounted != nil && !c.Bool("force"):
			return fmt.Errorf("nothing was deleted, because the unfinished events could not be counted; --force continues without a count: %w", uncounted)
		case h.lag > 0:
			risk = fmt.Sprintf("deleting %s discards %s", h, counted(h.lag, "unfinished event"))
		}
		if err := announce(c, "Delete the "+r.noun+"?", risk); err != nil {
			return err
		}
		if err := r.delete(cl.Admin(), c.Context, id); err != nil {
			return err
		}
		if uncounted != nil {
			warnf(c, "deleted %s %s, but could not count what that discards: %v", r.noun, id, uncounted)
		} else {
			_, _ = fmt.Fprintf(c.App.ErrWriter, "deleted %s %s with %s\n", r.noun, id, r.discarded(before))
		}
		return nil
	})
}

func (r recipient[T]) replay() *cli.Command {
	return r.command("replay", "redeliver the events after a start position", []cli.Flag{
		&cli.StringFlag{Name: "after", Usage: "start `POSITION`: earliest, a cursor, -N, @time or @10m"},
	}, func(c *cli.Context, cl *client.Client, p *printer, id string) error {
		v, err := r.replayAfter(cl.Admin(), c.Context, id, c.String("after"))
		return r.print(p, v, err)
	})
}

func (r recipient[T]) redeliver() *cli.Command {
	return r.command("redeliver", "deliver dead letters again, even if the original events have expired", []cli.Flag{
		&cli.StringFlag{Name: "after", Usage: "start `POSITION` among the dead letters: earliest, a cursor, -N, @time or @10m (default: all that have not been redelivered successfully)"},
	}, func(c *cli.Context, cl *client.Client, p *printer, id string) error {
		v, err := r.redeliverAfter(cl.Admin(), c.Context, id, c.String("after"))
		return r.print(p, v, err)
	})
}

func (r recipient[T]) deadLetters() *cli.Command {
	return r.command("dead-letters", "list the events that could not be delivered", []cli.Flag{
		&cli.StringFlag{Name: "after", Usage: "start `POSITION`: earliest (default), a cursor, -N, @time or @10m"},
		&cli.IntFlag{Name: "limit", Value: 100, Usage: "list at most `N` events"},
	}, func(c *cli.Context, cl *client.Client, p *printer, id string) error {
		page, err := r.readDead(cl.Admin(), c.Context, id, c.String("after"), c.Int("limit"))
		if err != nil {
			return err
		}
		reportGaps(c, page.Gaps...)
		if !page.UpToDate {
			reportMore(c, page.Cursor)
		}
		return printDeadLetters(p, page)
	})
}

// printDeadLetters adds the columns LETTER and REDELIVERY only on a terminal, because scripts parse the columns.
// LETTER is the dead letter's offset in its own topic.
func printDeadLetters(p *printer, page wire.Page) error {
	_, onTerminal := asTerminal(p.out)
	row := func(letter, at, topic, offset, redelivery, reason, failure string) []string {
		if onTerminal {
			return []string{letter, at, topic, offset, redelivery, reason, failure}
		}
		return []string{at, topic, offset, reason, failure}
	}
	return list(p, page, page.Events, row("LETTER", "TIME", "TOPIC", "OFFSET", "REDELIVERY", "REASON", "ERROR"), func(e wire.Envelope) []string {
		h := e.Headers
		return row(fmt.Sprint(e.Offset), formatTime(e.Time), h["pushd-dead-topic"], h["pushd-dead-offset"], orDash(h["pushd-dead-redelivery"]), h["pushd-dead-reason"], orDash(h["pushd-dead-error"]))
	})
}

func (r recipient[T]) eraseDeadLetters() *cli.Command {
	return r.command("erase-dead-letters", "delete all dead letters, whether or not they were redelivered", []cli.Flag{forceFlag()}, func(c *cli.Context, cl *client.Client, _ *printer, id string) error {
		risk := "this deletes all dead letters of " + id
		page, err := r.readDead(cl.Admin(), c.Context, id, "", 1) // the deletion does not need the permissions for that
		if err == nil && page.UpToDate && len(page.Events) == 0 {
			risk = ""
		}
		if err := announce(c, "Delete the dead letters?", risk); err != nil {
			return err
		}
		return r.eraseDead(cl.Admin(), c.Context, id)
	})
}

// reportMore says how to get the next page, if there is one.
func reportMore(c *cli.Context, next string) {
	if next != "" {
		_, _ = fmt.Fprintf(c.App.ErrWriter, "pushctl: more results; continue with --after %s\n", next)
	}
}

// printFields shows v, in a table as one name and value per line.
func printFields(p *printer, v any, rows [][2]string) error {
	if p.format != "table" {
		return p.json(v)
	}
	return list(p, nil, rows, []string{"FIELD", "VALUE"}, func(row [2]string) []string { return []string{row[0], orDash(row[1])} })
}

// oldest returns how long the oldest event has waited.
func oldest(lag protocol.WebhookLag) time.Duration {
	return (time.Duration(lag.OldestMS) * time.Millisecond).Round(time.Second)
}

func describeLag(lag protocol.WebhookLag) string {
	return fmt.Sprintf("%d waiting, the oldest for %v", lag.Events, oldest(lag))
}
