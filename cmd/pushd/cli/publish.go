package cli

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"os"
	"strings"
	"sync"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/input"
	"github.com/pushd/pushd/protocol/wire"
)

func publishCommand() *cli.Command {
	return &cli.Command{
		Name: "publish", Aliases: []string{"pub"}, Usage: "publish an event, or one per line",
		ArgsUsage: "TOPIC DATA",
		UsageText: "pushctl publish TOPIC DATA\npushctl publish TOPIC - < file\npushctl publish --lines TOPIC [FILE]",
		Flags: append(clientFlags(),
			&cli.BoolFlag{Name: "lines", Usage: "publish each line of FILE or standard input as one event, in order and exactly once; blank lines are skipped for JSON"},
			&cli.StringFlag{Name: "id", Usage: "event `ID` for deduplication"},
			&cli.StringFlag{Name: "type", Usage: "event `TYPE`"},
			&cli.StringFlag{Name: "content-type", Value: "text/plain", Usage: "media `TYPE` of the data"},
			jsonFlag(),
			&cli.StringSliceFlag{Name: "header", Aliases: []string{"H"}, Usage: "`NAME:VALUE` stored with the event; repeatable"},
			&cli.StringFlag{Name: "ack", Value: "quorum", Usage: "`ACK`: quorum, or none for ephemeral events"},
			&cli.Uint64Flag{Name: "if-match", Usage: "store only if this is the topic's last `OFFSET`; 0 requires an empty topic", DefaultText: "no condition"},
			&cli.DurationFlag{Name: "delay", Usage: "store the event now, and publish it after this `TIME`, such as 10m or 7d"},
			&cli.StringFlag{Name: "publish-at", Usage: "store the event now, and publish it at this `TIME`, such as 2030-01-02T09:00Z"},
			&cli.StringFlag{Name: "schedule-key", Usage: "`KEY` by which the pending event is replaced or canceled; the default is its ID"},
			&cli.DurationFlag{Name: "timeout", Usage: "time out after this `TIME`"},
		),
		Action: withClient(anyNumber, runPublish),
	}
}

func runPublish(c *cli.Context, cl *client.Client, p *printer) error {
	event, o, err := readEvent(c)
	if err != nil {
		return err
	}
	ctx, cancel := withTimeout(c)
	defer cancel()
	if c.Bool("lines") {
		return publishLines(ctx, c, cl, event, p)
	}
	if readsStdin(c) {
		if event.Data, err = untilDone(ctx, nil, func() ([]byte, error) { return io.ReadAll(io.LimitReader(c.App.Reader, protocol.MaxEventBytes+1)) }); err != nil {
			return fmt.Errorf("read standard input: %w", err)
		}
	}
	if err := applyJSON(c, &event); err != nil {
		return err
	}
	result, err := cl.PublishEvent(ctx, event, o)
	if err != nil {
		return err
	}
	if result.Duplicate && event.ID != "" { // a generated id is a duplicate only of this command's own attempt
		warnf(c, "duplicate: %s already has an event with the ID %q, so nothing new was stored; another event needs another --id", event.Topic, event.ID)
	}
	return printPublished(p, result)
}

func printPublished(p *printer, result protocol.Published) error {
	if !result.Due.IsZero() {
		return printScheduleResult(p, result)
	}
	return list(p, result, []protocol.Published{result}, []string{"TOPIC", "OFFSET", "ID", "TIME"}, func(r protocol.Published) []string {
		return []string{r.Topic, fmt.Sprint(r.Offset), r.ID, formatTime(r.Time)}
	})
}

func jsonFlag() cli.Flag {
	return &cli.BoolFlag{Name: "json", Usage: "check that the data is JSON, and store it as application/json"}
}

// contentType returns the media type that --content-type and --json select.
func contentType(c *cli.Context) (string, error) {
	given := c.String("content-type")
	switch {
	case !c.Bool("json") || isJSONType(given):
		return given, nil
	case c.IsSet("content-type"):
		return "", usage.New(fmt.Sprintf("--json cannot be combined with --content-type %q", given), usage.HelpFor(c))
	}
	return "application/json", nil
}

func isJSONType(contentType string) bool {
	media, _, _ := mime.ParseMediaType(contentType)
	return media == "application/json" || strings.HasSuffix(media, "+json")
}

// applyJSON converts the data of --json to UTF-8, and checks it.
func applyJSON(c *cli.Context, event *client.Event) (err error) {
	if !c.Bool("json") || len(event.Data) > protocol.MaxEventBytes { // cut off; the publish names the limit
		return nil
	}
	if event.Data, err = input.Text(event.Data); err == nil {
		err = wire.CheckJSON(event.Data)
	}
	if err != nil {
		return usage.New("--json: the data is not JSON: "+err.Error(), usage.HelpFor(c))
	}
	return nil
}

func readsStdin(c *cli.Context) bool {
	return c.Args().Get(1) == "-" || c.Bool("lines") && c.Args().Len() == 1
}

// untilDone reads, but does not wait for that beyond ctx or ended: a read from
// a terminal or a pipe can't be called off.
func untilDone[T any](ctx context.Context, ended <-chan struct{}, read func() (T, error)) (v T, err error) {
	done := make(chan struct{})
	var got T
	var readErr error
	go func() {
		defer close(done)
		got, readErr = read()
	}()
	select {
	case <-done:
		return got, readErr
	case <-ended:
		return v, nil
	case <-ctx.Done():
		return v, ctx.Err()
	}
}

// readEvent returns the event that the command line describes.
func readEvent(c *cli.Context) (event client.Event, o client.PublishOptions, err error) {
	refuse := func(format string, args ...any) (client.Event, client.PublishOptions, error) {
		return event, o, usage.New(fmt.Sprintf(format, args...), "pushctl publish --help")
	}
	if n := c.Args().Len(); n < 1 || n > 2 {
		return refuse("publish takes a topic and the data (or - for standard input), got %d arguments", n)
	}
	if c.Args().Len() == 1 && !c.Bool("lines") { // an unquoted empty variable must not consume a loop's input
		return refuse("the data is missing; pass it after the topic, '' for an empty event, or - to read standard input")
	}
	if readsStdin(c) && c.String("token-file") == "-" {
		return refuse("standard input cannot supply both the token and the data")
	}
	event = client.Event{Topic: c.Args().First(), Data: []byte(c.Args().Get(1)), ID: c.String("id"), Type: c.String("type")}
	if event.ContentType, err = contentType(c); err != nil {
		return event, o, err
	}
	if err := protocol.CheckTopic(event.Topic); err != nil {
		return event, o, err
	}
	switch c.String("ack") {
	case "quorum":
	case "none":
		o.Ack = protocol.AckNone
	default:
		return refuse("--ack: %q is not quorum or none", c.String("ack"))
	}
	for _, h := range c.StringSlice("header") {
		name, value, ok := strings.Cut(h, ":")
		if !ok {
			return refuse("--header: %q is not NAME:VALUE", h)
		}
		if event.Headers == nil {
			event.Headers = map[string]string{}
		}
		name, value = strings.TrimSpace(name), strings.TrimSpace(value)
		if first, repeated := event.Headers[name]; repeated && first != value {
			warnf(c, "--header %q is repeated; the last value applies", name)
		}
		event.Headers[name] = value
	}
	if c.IsSet("if-match") {
		offset := c.Uint64("if-match")
		o.IfMatch = &offset
	}
	if c.Bool("lines") && (event.ID != "" || o.IfMatch != nil || o.Ack == protocol.AckNone) {
		return refuse("--lines cannot be combined with --id, --if-match or --ack none")
	}
	if err := readSchedule(c, &event); err != nil {
		return refuse("%v", err)
	}
	return event, o, nil
}

// publishLines publishes each line of a file or of standard input, as soon as it is there.
func publishLines(ctx context.Context, c *cli.Context, cl *client.Client, event client.Event, p *printer) error {
	in := c.App.Reader
	if !readsStdin(c) {
		file, err := os.Open(c.Args().Get(1))
		if err != nil {
			return usage.New("--lines reads a file or standard input: "+err.Error(), usage.HelpFor(c))
		}
		defer file.Close()
		in = file
	}
	count, last := 0, protocol.Published{}
	var printErr error
	var lines lineNumbers
	w := cl.Writer(func(r protocol.Published) {
		count++
		lines.stored()
		last = r
		if p.format == "ndjson" && printErr == nil {
			printErr = printPublished(p, r)
		}
	})
	defer w.Close()
	_, readErr := untilDone(ctx, w.Done(), func() (struct{}, error) { return struct{}{}, writeLines(ctx, in, event, w, &lines) })
	err := w.Flush(ctx)
	w.Close() // from here on, count and last are ours
	if err = cmp.Or(err, readErr, printErr); err != nil {
		if protocol.CodeOf(err) == protocol.BacklogFull { // the only failure after which surely no later line is stored
			err = fmt.Errorf("%w\nNo line from %d on is stored; 'tail -n +%[2]d' selects them for another run", err, lines.last+1)
		}
		return fmt.Errorf("after %d events that are stored: %w", count, err)
	}
	return summarizeLines(c, p, event.Topic, count, last)
}

func summarizeLines(c *cli.Context, p *printer, topic string, count int, last protocol.Published) error {
	summary := map[string]any{"topic": topic, "events": count, "last_offset": last.Offset}
	text := fmt.Sprintf("%d events published to %s, the last at offset %d", count, topic, last.Offset)
	if !last.Due.IsZero() {
		summary = map[string]any{"topic": topic, "events": count, "last_due": last.Due}
		text = fmt.Sprintf("%s scheduled in %s, the last due at %s", counted(uint64(count), "event"), topic, formatTime(last.Due))
	}
	switch p.format {
	case "ndjson":
		return nil
	case "json":
		return p.json(summary)
	}
	_, _ = fmt.Fprintln(c.App.ErrWriter, text)
	return nil
}

// lineNumbers tracks which lines of the input are stored. Some lines are no events.
type lineNumbers struct {
	last int // of the last stored event; belongs to the Writer

	mu      sync.Mutex // guards written
	written []int      // of the events that are not stored yet
}

func (l *lineNumbers) write(number int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.written = append(l.written, number)
}

func (l *lineNumbers) stored() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.last, l.written = l.written[0], l.written[1:]
}

// writeLines makes each line of in, without its end, an event.
func writeLines(ctx context.Context, in io.Reader, event client.Event, w *client.Writer, lines *lineNumbers) error {
	r := bufio.NewReaderSize(input.NewReader(in), protocol.MaxEventBytes+len("\r\n"))
	isJSON := isJSONType(event.ContentType)
	for number := 1; ; number++ {
		line, err := r.ReadSlice('\n')
		switch {
		case errors.Is(err, bufio.ErrBufferFull):
			return fmt.Errorf("line %d has more than %d bytes, the maximum event size", number, protocol.MaxEventBytes)
		case err != nil && err != io.EOF:
			return fmt.Errorf("read line %d: %w", number, err)
		case len(line) > 0 && !(isJSON && len(bytes.TrimSpace(line)) == 0):
			event.Data = bytes.Clone(bytes.TrimSuffix(bytes.TrimSuffix(line, []byte("\n")), []byte("\r")))
			lines.write(number)
			if err := w.Write(ctx, event); err != nil {
				return fmt.Errorf("line %d: %w", number, err)
			}
		}
		if err == io.EOF {
			return nil
		}
	}
}

func withTimeout(c *cli.Context) (context.Context, context.CancelFunc) {
	if d := c.Duration("timeout"); d > 0 {
		return context.WithTimeout(c.Context, d)
	}
	return context.WithCancel(c.Context)
}
