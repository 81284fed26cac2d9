package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/input"
	"github.com/pushd/pushd/protocol/wire"
)

func subscribeCommand() *cli.Command {
	return &cli.Command{
		Name: "subscribe", Aliases: []string{"sub"}, Usage: "print events as they are published",
		UsageText:   "pushctl subscribe TOPIC… [--via ws|sse|longpoll|poll] [--after POSITION]",
		Description: "Prints one text payload per line, or envelopes with -o json or ndjson. Exits with 0 on SIGINT and SIGTERM, and when all topics have ended.\nA terminal also shows the topic and type if several topics can match, and escapes control characters; a pipe or file receives payloads unchanged, and binary ones without a line feed.",
		Flags: append(slices.Concat(clientFlags(), filterFlags()),
			&cli.StringFlag{Name: "via", Usage: "`TRANSPORT`: ws, sse, longpoll or poll (default: the best that works)"},
			&cli.StringFlag{Name: "after", Value: "latest", Usage: "start `POSITION`: a cursor, earliest, latest, -N, @time or @10m"},
			&cli.StringFlag{Name: "member", Usage: "join the topics' presence as member `ID`"},
			&cli.StringFlag{Name: "status", Usage: "join the topics' presence with this `JSON` status"},
			&cli.StringFlag{Name: "on-gap", Usage: "with the value `error`, exit at a gap, where events were deleted before they were read (default: report it and continue)"},
			&cli.IntFlag{Name: "count", Usage: "exit after `N` events", DefaultText: "never"},
			&cli.DurationFlag{Name: "timeout", Usage: "exit after this `TIME`", DefaultText: "never"},
			&cli.DurationFlag{Name: "every", Usage: "`TIME` between short polls that return no events", DefaultText: "1s"},
		),
		Action: withClient(anyNumber, runSubscribe),
	}
}

func runSubscribe(c *cli.Context, cl *client.Client, p *printer) error {
	if !c.Args().Present() {
		return usage.New("specify at least one topic or pattern", "pushctl subscribe --help")
	}
	if g := c.String("on-gap"); g != "" && g != "error" {
		return usage.New(fmt.Sprintf("--on-gap: %q is not error; omit the flag to continue after gaps", g), "pushctl subscribe --help")
	}
	if via := c.String("via"); !slices.Contains([]string{"", "ws", "sse", "longpoll", "poll"}, via) {
		return usage.New(fmt.Sprintf("--via: %q is not ws, sse, longpoll or poll", via), "pushctl subscribe --help")
	}
	ctx, cancel := withTimeout(c)
	defer cancel()
	err := follow(ctx, c, cl, p)
	if errors.Is(err, context.DeadlineExceeded) && mayBeBehind(c.Context, cl, input.List(c.Args().Slice()...)) {
		warnf(c, "the node cannot confirm that it is current, so the output %s", staleRisk)
	}
	switch {
	case c.Context.Err() != nil:
		return nil // asked to end
	case errors.Is(err, context.DeadlineExceeded) && c.Int("count") > 0:
		return fmt.Errorf("%w after %v waiting for %d events", errTimedOut, c.Duration("timeout"), c.Int("count"))
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, client.ErrEnded):
		return nil
	}
	return err
}

// mayBeBehind checks the node at the end of a subscription, because a stream from a node without a quorum is only quiet.
func mayBeBehind(ctx context.Context, cl *client.Client, topics []string) bool {
	limited, cancel := context.WithTimeout(ctx, search)
	defer cancel()
	page, err := cl.Read(limited, client.ReadOptions{Topics: topics, After: "latest", Limit: 1})
	if err != nil {
		return ctx.Err() == nil && slices.Contains([]int{exitUnhealthy, exitUnreachable, exitTimedOut}, exitCode(err))
	}
	return !page.UpToDate && len(page.Events) == 0 // a full page is never up to date
}

// follow prints what comes until there are as many events as asked for.
func follow(ctx context.Context, c *cli.Context, cl *client.Client, p *printer) (err error) {
	out := bufio.NewWriterSize(c.App.Writer, 64<<10)
	defer func() { _ = out.Flush() }()
	lines := &printer{out, p.format}
	o := client.SubscribeOptions{
		Topics: input.List(c.Args().Slice()...), After: c.String("after"), Transport: client.Transport(c.String("via")), PollEvery: c.Duration("every"),
	}
	if o.Types, o.Headers, err = readFilter(c); err != nil {
		return err
	}
	if len(o.Types)+len(o.Headers) == 0 {
		o.Types = []string{"*", protocol.ErasedType} // like history, it shows all that is stored
	}
	if id := c.String("member"); id != "" || c.IsSet("status") {
		status, err := wire.CheckStatus([]byte(c.String("status")))
		if err != nil {
			return err
		}
		o.Presence = &client.Presence{Member: id, Status: status}
	}
	sub, err := subscribe(ctx, cl, o, lossWarning(c))
	if err != nil {
		return err
	}
	defer sub.Close()
	labeled := needsLabels(c, p, o.Topics)
	for n := 0; ; {
		if sub.Buffered() == 0 {
			if err := out.Flush(); err != nil {
				return fmt.Errorf("write standard output: %w", err)
			}
		}
		event, err := sub.Next(ctx)
		if gap, ok := errors.AsType[*client.GapError](err); ok {
			err = printGap(c, lines, gap)
		} else if err == nil {
			n++
			if labeled {
				event.Data = fmt.Appendf(nil, "%s %s %s", event.Topic, orDash(input.EscapeLine(event.Type)), event.Data)
			}
			err = printEvent(c, lines, &event)
		}
		if err != nil || n > 0 && n == c.Int("count") {
			return err
		}
	}
}

// subscribe fails if --timeout ends before a server has accepted the subscription. Later, that is a normal end.
// It calls lost once per outage.
func subscribe(ctx context.Context, cl *client.Client, o client.SubscribeOptions, lost func(error)) (*client.Subscription, error) {
	reason, connected := client.ErrUnreachable, false
	o.OnConnect = func(string, client.Transport) { connected = true }
	o.OnDisconnect = func(err error) {
		if connected {
			connected = false
			lost(err)
		}
		if refusal, ok := errors.AsType[*protocol.Error](err); ok {
			reason = refusal
		} else if errors.Is(reason, client.ErrUnreachable) && errors.Is(err, client.ErrUnreachable) && !errors.Is(err, context.DeadlineExceeded) {
			reason = err // such as an untrusted certificate
		}
	}
	sub, err := cl.Subscribe(ctx, o)
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("not subscribed before --timeout: %w", reason)
	}
	return sub, err
}

func lossWarning(c *cli.Context) func(error) {
	return func(err error) { warnf(c, "connection lost, reconnecting: %v", err) }
}

func printGap(c *cli.Context, p *printer, gap *client.GapError) error {
	if c.String("on-gap") == "error" {
		return protocol.EventsGone.Errorf("%v; omit --on-gap error to continue, or change --after", gap)
	}
	reportGaps(c, gap.Gap)
	if p.format == "table" {
		return nil
	}
	return p.json(map[string]any{"gap": gap.Gap})
}

func reportGaps(c *cli.Context, gaps ...protocol.Gap) {
	for _, gap := range gaps {
		_, _ = fmt.Fprintf(c.App.ErrWriter, "pushctl: gap: %v\n", &client.GapError{Gap: gap})
	}
}

// needsLabels reports whether a person would see payloads of several topics, and could not tell them apart.
func needsLabels(c *cli.Context, p *printer, topics []string) bool {
	_, onTerminal := asTerminal(c.App.Writer)
	return onTerminal && p.format == "table" && (len(topics) > 1 || strings.Contains(topics[0], "*"))
}
