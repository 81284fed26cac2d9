package cli

import (
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/input"
)

func webhooksCommand() *cli.Command {
	hooks := recipient[protocol.Webhook]{
		noun: "webhook", argument: "ID", missing: "name the webhook by its id, such as wh_…; 'pushctl webhooks ls' lists them", print: printWebhook,
		get: (*client.Admin).Webhook, delete: (*client.Admin).DeleteWebhook, readDead: (*client.Admin).WebhookDeadLetters,
		replayAfter: (*client.Admin).ReplayWebhook, redeliverAfter: (*client.Admin).RedeliverWebhook, eraseDead: (*client.Admin).EraseWebhookDeadLetters,
		holder:    webhookHolder,
		discarded: func(w protocol.Webhook) string { return counted(w.Lag.Events, "undelivered event") },
	}
	return &cli.Command{
		Name: "webhooks", Usage: "send events to HTTP endpoints: register, watch and control them",
		Flags: listWebhookFlags(), Action: withClient(0, listWebhooks),
		Subcommands: []*cli.Command{
			{Name: "ls", Usage: "list webhooks", Flags: listWebhookFlags(), Action: withClient(0, listWebhooks)},
			{
				Name: "add", Usage: "register an endpoint; prints its secret, once", ArgsUsage: "URL TOPIC…",
				Flags: append(append(clientFlags(), webhookFlags()...),
					&cli.StringFlag{Name: "after", Usage: "start `POSITION`: latest (default), earliest, a cursor, -N, @time or @10m"},
					&cli.StringFlag{Name: "secret", Usage: "sign with `SECRET`: whsec_… (HMAC) or whsk_… (Ed25519)"},
					&cli.StringFlag{Name: "idempotency-key", Usage: "repeating the command with this `KEY` returns the same webhook instead of adding another"},
				),
				Action: withClient(anyNumber, addWebhook),
			},
			hooks.info(),
			hooks.update(append(webhookFlags(),
				&cli.StringFlag{Name: "url", Usage: "send to `URL`"},
			), updateWebhook),
			hooks.rm("delete a webhook; its waiting events are not delivered"),
			hooks.command("pause", "pause deliveries; events wait", nil, func(c *cli.Context, cl *client.Client, p *printer, id string) error {
				w, err := cl.Admin().PauseWebhook(c.Context, id)
				return printWebhook(p, w, err)
			}),
			hooks.command("resume", "retry waiting events now, resume a paused or disabled webhook, or restart its verification", nil, func(c *cli.Context, cl *client.Client, p *printer, id string) error {
				w, err := cl.Admin().ResumeWebhook(c.Context, id)
				return printWebhook(p, w, err)
			}),
			hooks.command("test", "send a signed test request", nil, testWebhook),
			hooks.command("resend", "redeliver one event immediately", []cli.Flag{
				&cli.StringFlag{Name: "topic", Usage: "the event's `TOPIC`"},
				&cli.Uint64Flag{Name: "offset", Usage: "the event's `OFFSET` in its topic"},
			}, resendWebhook),
			hooks.command("attempts", "list recent delivery attempts", attemptFlags(), listAttempts),
			hooks.deadLetters(), hooks.replay(), hooks.redeliver(), hooks.eraseDeadLetters(),
			hooks.command("rotate-secret", "replace the secret; the old one stays valid for 24 hours", []cli.Flag{
				&cli.StringFlag{Name: "secret", Usage: "use `SECRET` (default: generated)"},
			}, rotateWebhookSecret),
			listenCommand(),
		},
	}
}

func listWebhookFlags() []cli.Flag {
	return append(clientFlags(),
		&cli.StringFlag{Name: "after", Usage: "start after `ID`, the previous page's \"next\" value"},
		&cli.IntFlag{Name: "limit", Value: 100, Usage: "list at most `N` webhooks"},
		&cli.StringFlag{Name: "owner", Usage: "list only the webhooks of `SUB`"},
		&cli.StringFlag{Name: "topic", Usage: "list only webhooks that receive `TOPIC`, or any topic of a pattern"},
		staleFlag(),
	)
}

// webhookFlags are what may be set when registering and later.
func webhookFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringSliceFlag{Name: "type", Usage: "deliver only events of `TYPE`, or of a pattern such as 'order.*'; repeatable or comma-separated"},
		&cli.StringFlag{Name: "ordering", Usage: "`MODE`: parallel (default), or ordered within each topic"},
		&cli.StringFlag{Name: "format", Usage: "body `FORMAT`: standard (default), cloudevents, envelope or pusher"},
		&cli.IntFlag{Name: "concurrency", Usage: "at most `N` requests at a time", DefaultText: "8"},
		&cli.Float64Flag{Name: "rate", Usage: "at most `N` events per second"},
		&cli.StringSliceFlag{Name: "header", Usage: "send `NAME:VALUE` with each request; repeatable"},
		&cli.IntFlag{Name: "max-attempts", Usage: "dead-letter an event after `N` failed attempts, not counting circuit breaker probes and throttled requests", DefaultText: "24"},
		&cli.StringFlag{Name: "max-age", Usage: "dead-letter an event that is still undelivered after this `DURATION` (default: 72h)"},
		&cli.StringFlag{Name: "description", Usage: "free-form `TEXT`"},
		&cli.StringFlag{Name: "owner", Usage: "let `SUB` manage the webhook with the own permission; empty for no owner"},
		&cli.BoolFlag{Name: "no-verify", Usage: "skip endpoint verification; --no-verify=false turns it back on"},
	}
}

// webhookPatch is what the flags name.
func webhookPatch(c *cli.Context) (p protocol.WebhookPatch, err error) {
	for name, field := range map[string]**string{
		"url": &p.URL, "ordering": &p.Ordering, "format": &p.Format, "max-age": &p.MaxAge, "description": &p.Description, "owner": &p.Owner,
	} {
		if c.IsSet(name) {
			*field = new(c.String(name))
		}
	}
	for name, field := range map[string]**int{"concurrency": &p.Concurrency, "max-attempts": &p.MaxAttempts} {
		if c.IsSet(name) {
			*field = new(c.Int(name))
		}
	}
	for name, field := range map[string]**[]string{"topic": &p.Topics, "type": &p.Types} {
		if c.IsSet(name) {
			*field = new(input.List(c.StringSlice(name)...))
		}
	}
	if c.IsSet("no-verify") {
		p.Verify = new(!c.Bool("no-verify"))
	}
	if c.IsSet("rate") {
		p.Rate = new(c.Float64("rate"))
	}
	if c.IsSet("header") {
		headers := map[string]string{}
		for _, line := range c.StringSlice("header") {
			name, value, ok := strings.Cut(line, ":")
			if !ok {
				return p, usage.New(fmt.Sprintf("--header: %q is not NAME:VALUE", line), usage.HelpFor(c))
			}
			headers[strings.TrimSpace(name)] = strings.TrimSpace(value)
		}
		p.Headers = &headers
	}
	return p, nil
}

// webhookSecret reads --secret; it is "" without the flag.
func webhookSecret(c *cli.Context) (string, error) {
	secret, err := input.ParseSecret(c.String("secret"))
	if err != nil {
		return "", usage.New("--secret: "+err.Error(), usage.HelpFor(c))
	}
	return secret.Reveal(), nil
}

func addWebhook(c *cli.Context, cl *client.Client, p *printer) error {
	if c.Args().Len() < 2 {
		return usage.New("name the URL and at least one topic or pattern, such as https://example.com/hook 'orders.**'", usage.HelpFor(c))
	}
	patch, err := webhookPatch(c)
	if err != nil {
		return err
	}
	secret, err := webhookSecret(c)
	if err != nil {
		return err
	}
	spec := protocol.WebhookSpec{URL: c.Args().First(), Topics: input.List(c.Args().Tail()...), After: c.String("after"), Secret: secret}
	patch.Apply(&spec)
	if c.IsSet("idempotency-key") {
		w, err := cl.Admin().AddWebhookOnce(c.Context, c.String("idempotency-key"), spec)
		return printWebhook(p, w, err)
	}
	w, err := cl.Admin().AddWebhook(c.Context, spec)
	return printWebhook(p, w, err)
}

func rotateWebhookSecret(c *cli.Context, cl *client.Client, p *printer, id string) error {
	secret, err := webhookSecret(c)
	if err != nil {
		return err
	}
	w, err := cl.Admin().RotateWebhookSecret(c.Context, id, secret)
	return printWebhook(p, w, err)
}

func updateWebhook(c *cli.Context, cl *client.Client, p *printer, id string) error {
	patch, err := webhookPatch(c)
	if err != nil {
		return err
	}
	w, err := cl.Admin().UpdateWebhook(c.Context, id, patch)
	return printWebhook(p, w, err)
}

func listWebhooks(c *cli.Context, cl *client.Client, p *printer) error {
	all, err := cl.Admin().FindWebhooks(c.Context, protocol.WebhookQuery{Owner: c.String("owner"), Topic: c.String("topic"), After: c.String("after"), Limit: c.Int("limit")})
	if err != nil {
		return err
	}
	reportMore(c, all.Next)
	return list(p, all, all.Webhooks, []string{"ID", "STATE", "LAG", "OLDEST", "TOPICS", "URL"}, func(w protocol.Webhook) []string {
		state := w.State
		if state == protocol.WebhookActive && w.StateReason != "" {
			state = "failing"
		}
		return []string{w.ID, state, fmt.Sprint(w.Lag.Events), oldest(w.Lag).String(), strings.Join(w.Topics, " "), w.URL}
	})
}

// printWebhook shows one webhook: as a table, name and value a line, since it
// has more than fits into one.
func printWebhook(p *printer, w protocol.Webhook, err error) error {
	if err != nil {
		return err
	}
	secret := w.Secret
	if w.Format == "pusher" {
		w.Secret, secret = "", "none: requests are signed with the Pusher app's secret"
	}
	totals := fmt.Sprintf("%d delivered, %s, %d dead-lettered", w.Stats.Delivered, counted(w.Stats.Failed, "failed attempt"), w.Stats.Dead)
	if w.Incomplete {
		totals += ", not counting a node that did not respond"
	}
	rows := [][2]string{
		{"id", w.ID},
		{"url", w.URL},
		{"topics", strings.Join(w.Topics, " ")},
		{"types", strings.Join(w.Types, " ")},
		{"state", w.State},
		{"reason", w.StateReason},
		{"lag", describeLag(w.Lag)},
		{"last error", w.LastError},
		{"totals", totals},
		{"verify", fmt.Sprint(w.Verify == nil || *w.Verify)},
		{"ordering", w.Ordering},
		{"format", w.Format},
		{"concurrency", fmt.Sprint(w.Concurrency)},
		{"attempts", fmt.Sprintf("at most %d within %s", w.MaxAttempts, w.MaxAge)},
		{"description", w.Description},
		{"owner", w.Owner},
		{"public key", w.PublicKey},
		{"secret", secret},
	}
	return printFields(p, w, rows)
}

func testWebhook(c *cli.Context, cl *client.Client, p *printer, id string) error {
	t, err := cl.Admin().TestWebhook(c.Context, id)
	return printTest(c, p, t, err)
}

func resendWebhook(c *cli.Context, cl *client.Client, p *printer, id string) error {
	if c.String("topic") == "" || c.Uint64("offset") == 0 {
		return usage.New("name the event with --topic and --offset; 'pushctl webhooks attempts' lists both", usage.HelpFor(c))
	}
	t, err := cl.Admin().ResendWebhook(c.Context, id, c.String("topic"), c.Uint64("offset"))
	return printTest(c, p, t, err)
}

// printTest prints how a single request to an endpoint went.
func printTest(c *cli.Context, p *printer, t protocol.WebhookTest, err error) error {
	if err != nil {
		return err
	}
	err = list(p, t, []protocol.WebhookTest{t}, []string{"STATUS", "DURATION", "ERROR", "RESPONSE"}, func(t protocol.WebhookTest) []string {
		return []string{statusOf(t.Status), fmt.Sprint(t.DurationMS, " ms"), orDash(t.Error), orDash(excerpt(p, t.Body))}
	})
	if t.Warning != "" {
		warnf(c, "%s", input.EscapeLine(t.Warning))
	}
	if err == nil && !t.Delivered {
		return fmt.Errorf("the endpoint did not return 2xx: %s", input.EscapeLine(t.Error))
	}
	return err
}

func attemptFlags() []cli.Flag {
	return []cli.Flag{
		&cli.IntFlag{Name: "limit", Value: 20, Usage: "list at most `N` attempts"},
		&cli.BoolFlag{Name: "failed", Usage: "only attempts without a 2xx response"},
		&cli.StringFlag{Name: "topic", Usage: "only attempts for events of `TOPIC`, which may be a pattern"},
		&cli.StringFlag{Name: "event-id", Usage: "only attempts for the event with this `ID`"},
	}
}

func listAttempts(c *cli.Context, cl *client.Client, p *printer, id string) error {
	all, err := cl.Admin().FindWebhookAttempts(c.Context, id, protocol.WebhookAttemptQuery{
		Limit: c.Int("limit"), Failed: c.Bool("failed"), Topic: c.String("topic"), EventID: c.String("event-id"),
	})
	if err != nil {
		return err
	}
	if all.Incomplete {
		warnf(c, "%s", all.Warning())
	}
	return list(p, all, all.Attempts, []string{"TIME", "TOPIC", "OFFSET", "ATTEMPT", "STATUS", "DURATION", "ERROR", "RESPONSE"}, func(a protocol.WebhookAttempt) []string {
		return []string{
			formatTime(a.Time), a.Topic, fmt.Sprint(a.Offset), fmt.Sprint(a.Attempt), statusOf(a.Status),
			fmt.Sprint(a.DurationMS, " ms"), orDash(a.Error), orDash(excerpt(p, a.Response)),
		}
	})
}

// excerpt puts a response, such as an HTML error page, on one line, and shortens it for a terminal.
func excerpt(p *printer, body string) string {
	const most = 60 // characters
	text := []rune(strings.Join(strings.Fields(body), " "))
	if _, ok := asTerminal(p.out); ok && len(text) > most {
		text = append(text[:most], '…')
	}
	return string(text)
}

func statusOf(status *int) string {
	if status == nil {
		return "-"
	}
	return fmt.Sprint(*status)
}
