package cli

import (
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/input"
)

// eventsInInfo is how many of its oldest events 'consumers info' shows.
const eventsInInfo = 5

func consumerEventCommands(consumers recipient[protocol.Consumer]) []*cli.Command {
	return []*cli.Command{
		consumers.update([]cli.Flag{
			&cli.StringSliceFlag{Name: "type", Usage: "deliver only events of `TYPE`, or of a pattern; repeatable or comma-separated; '**' means all"},
			&cli.StringFlag{Name: "lease", Usage: "reserve an event for its worker for this `TIME`, 1s to 12h"},
			&cli.IntFlag{Name: "max-attempts", Usage: "dead-letter an event after `N` failed attempts", DefaultText: "unchanged"},
		}, updateConsumer),
		consumers.command("events", "list the oldest unfinished events, with their workers and errors", []cli.Flag{
			&cli.StringFlag{Name: "state", Usage: "only events in `STATE`: leased, retrying or ready"},
			&cli.IntFlag{Name: "limit", Value: 100, Usage: "list at most `N` events"},
		}, func(c *cli.Context, cl *client.Client, p *printer, name string) error {
			found, err := cl.Admin().ConsumerEvents(c.Context, name, c.String("state"), c.Int("limit"))
			if err != nil {
				return err
			}
			return printConsumerEvents(p, found)
		}),
		consumers.command("retry", "retry failed events now, without waiting for their backoff or delay", []cli.Flag{
			&cli.StringFlag{Name: "topic", Usage: "only the events of `TOPIC`"},
			&cli.Uint64Flag{Name: "offset", Usage: "only the topic's event at `OFFSET`", DefaultText: "all"},
		}, retryConsumer),
	}
}

func updateConsumer(c *cli.Context, cl *client.Client, p *printer, name string) error {
	var patch protocol.ConsumerPatch
	for flag, field := range map[string]**[]string{"topic": &patch.Topics, "type": &patch.Types} {
		if c.IsSet(flag) {
			*field = new(append([]string{}, input.List(c.StringSlice(flag)...)...)) // null would mean no change
		}
	}
	if c.IsSet("lease") {
		patch.Lease = new(c.String("lease"))
	}
	if c.IsSet("max-attempts") {
		patch.MaxAttempts = new(c.Int("max-attempts"))
	}
	if patch == (protocol.ConsumerPatch{}) {
		return usage.New("nothing to change; give --topic, --type, --lease or --max-attempts", usage.HelpFor(c))
	}
	v, err := cl.Admin().UpdateConsumer(c.Context, name, patch)
	return printConsumer(p, v, err)
}

func retryConsumer(c *cli.Context, cl *client.Client, p *printer, name string) error {
	q := protocol.ConsumerRetry{Topic: c.String("topic"), Offset: c.Uint64("offset")}
	switch {
	case q.Topic == "" && (c.IsSet("topic") || c.IsSet("offset")):
		return usage.New("name a topic with --topic, or omit --topic and --offset to retry all events", usage.HelpFor(c))
	case q.Offset == 0 && c.IsSet("offset"):
		return usage.New("--offset must be at least 1", usage.HelpFor(c))
	}
	done, err := cl.Admin().RetryConsumer(c.Context, name, q)
	if err != nil {
		return err
	}
	if done.Retried == 0 && q.Offset != 0 {
		return fmt.Errorf("event %d of %s does not await a retry; 'pushctl consumers events %s' lists the unfinished ones", q.Offset, q.Topic, name)
	}
	return printFields(p, done, [][2]string{{"retried", fmt.Sprint(done.Retried)}})
}

// showConsumer prints a consumer, and below a table its oldest events.
func showConsumer(c *cli.Context, cl *client.Client, p *printer, name string) error {
	v, err := cl.Admin().Consumer(c.Context, name)
	if err := printConsumer(p, v, err); err != nil || p.format != "table" || v.Lag.Events == 0 {
		return err
	}
	found, err := cl.Admin().ConsumerEvents(c.Context, name, "", eventsInInfo)
	if err != nil || len(found.Events) == 0 {
		return nil // as with a worker's token; 'consumers events' reports the cause
	}
	_, _ = fmt.Fprintln(c.App.Writer, "\nThe oldest unfinished events:")
	return printConsumerEvents(p, found)
}

func printConsumerEvents(p *printer, found protocol.ConsumerEventList) error {
	return list(p, found, found.Events, []string{"TOPIC", "OFFSET", "PUBLISHED", "STATE", "UNTIL", "ATTEMPTS", "WORKER", "ERROR"}, func(e protocol.ConsumerEvent) []string {
		until := "-"
		for _, at := range []time.Time{e.LeaseEnds, e.NextAttempt} {
			if !at.IsZero() {
				until = formatTime(at)
			}
		}
		return []string{e.Topic, fmt.Sprint(e.Offset), formatTime(e.Time), e.State, until, fmt.Sprint(e.Attempts), orDash(e.Worker), orDash(e.LastError)}
	})
}

// describeBacklog does not call leased events waiting.
func describeBacklog(v protocol.Consumer) string {
	if v.Leased == 0 {
		return describeLag(v.Lag)
	}
	return fmt.Sprintf("%d waiting and %d leased, the oldest for %v", v.Lag.Events-min(uint64(v.Leased), v.Lag.Events), v.Leased, oldest(v.Lag))
}
