package cli

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

// killDelay is how long a command may outlive SIGTERM, or its children may keep its streams open.
const killDelay = 5 * time.Second

func consumeCommand() *cli.Command {
	return &cli.Command{
		Name: "consume", Usage: "work on a consumer's events: run a command for each, or print them",
		ArgsUsage: "NAME",
		UsageText: "pushctl consume NAME [--concurrency N] [-- COMMAND [ARGUMENT…]]",
		Description: `The command gets the payload on standard input. Exit status 0 acknowledges the event; after any other it is retried with backoff,
and its dead letter cites the status. Its environment has PUSHD_EVENT_TOPIC, _OFFSET, _EPOCH, _ID, _TIME, _TYPE, _CONTENT_TYPE, _SENDER, _ATTEMPT, _MAX_ATTEMPTS and _HEADERS (JSON).
To replace the backoff, it writes a duration of at most 12h to file descriptor 3 before it fails: echo 10m >&3; exit 1.
The lease is extended while it runs. If the lease is lost or --handler-timeout passes, it gets SIGTERM, and SIGKILL 5s later.
Without a command, each payload is printed, or its envelope with -o json or ndjson, and then acknowledged. If the program that reads the output fails, the events that are still in the pipe are lost.
SIGINT, SIGTERM and SIGHUP wait for running commands and exit with 0. A second signal terminates the commands and releases their events.`,
		Flags: append(clientFlags(),
			&cli.IntFlag{Name: "concurrency", Value: 1, Usage: "handle at most `N` events at a time"},
			&cli.DurationFlag{Name: "lease", Usage: "`TIME` until the events of a crashed worker are free again", DefaultText: "the consumer's"},
			&cli.DurationFlag{Name: "handler-timeout", Usage: "terminate a command after this `TIME`, and fail its attempt", DefaultText: "never"},
			&cli.StringFlag{Name: "worker", Usage: "`LABEL` under which this worker's leases are listed", DefaultText: "HOST:PID"},
			&cli.IntFlag{Name: "count", Usage: "exit after `N` events, whether they succeed or fail", DefaultText: "never"},
			&cli.DurationFlag{Name: "timeout", Usage: "stop after this `TIME`", DefaultText: "never"},
		),
		Action: withClient(anyNumber, runConsume),
	}
}

// errUnusable marks a failure that every further event would have too.
var errUnusable = errors.New("stopped consuming")

func runConsume(c *cli.Context, cl *client.Client, p *printer) error {
	if err := checkConsume(c); err != nil {
		return err
	}
	var interrupt context.CancelFunc
	c.Context, interrupt = context.WithCancel(c.Context)
	defer interrupt()
	aborted, stopWatching := watchSignals(interrupt)
	defer stopWatching()
	ctx, stop := withTimeout(c)
	defer stop()
	handle := printLeased(c, p)
	if c.Args().Len() > 1 {
		handle = func(ctx context.Context, d client.LeasedEvent) error {
			defer context.AfterFunc(c.Context, func() {
				warnf(c, "waiting for the command of %s %d; signal again to end it", d.Topic, d.Offset)
			})()
			return runFor(ctx, aborted, c, d)
		}
	}
	var started atomic.Int64
	var unusable atomic.Pointer[error]
	count := int64(c.Int("count"))
	err := cl.Consume(ctx, c.Args().First(), func(ctx context.Context, d client.LeasedEvent) error {
		if n := started.Add(1); n == count {
			stop()
		} else if count > 0 && n > count {
			return client.ErrRelease
		}
		err := handle(ctx, d)
		if errors.Is(err, errUnusable) {
			unusable.Store(&err)
			stop()
			return client.ErrRelease
		}
		return err
	}, client.ConsumeOptions{
		Concurrency: c.Int("concurrency"), Lease: c.Duration("lease"), Timeout: c.Duration("handler-timeout"), Worker: c.String("worker"),
		OnGap: func(gap protocol.Gap) { reportGaps(c, gap) }, OnError: func(err error) { warnf(c, "%v", err) },
	})
	switch {
	case unusable.Load() != nil:
		return *unusable.Load()
	case err == nil && started.Load() < count && c.Context.Err() == nil:
		return fmt.Errorf("%w after %v waiting for %d events", errTimedOut, c.Duration("timeout"), count)
	}
	return err
}

func checkConsume(c *cli.Context) error {
	switch {
	case !c.Args().Present():
		return usage.New("name the consumer; 'pushctl consumers ls' lists them", usage.HelpFor(c))
	case c.Int("concurrency") < 1:
		return usage.New("--concurrency must be at least 1", usage.HelpFor(c))
	case c.Int("count") < 0:
		return usage.New("--count must not be negative", usage.HelpFor(c))
	case c.Duration("handler-timeout") < 0:
		return usage.New("--handler-timeout must not be negative", usage.HelpFor(c))
	case c.Duration("handler-timeout") > 0 && c.Args().Len() == 1:
		return usage.New("--handler-timeout needs a command", usage.HelpFor(c))
	case len(c.String("worker")) > protocol.MaxWorkerBytes:
		return usage.New(fmt.Sprintf("--worker must have at most %d bytes", protocol.MaxWorkerBytes), usage.HelpFor(c))
	case c.Args().Len() > 1:
		path, err := exec.LookPath(c.Args().Get(1))
		if err != nil {
			return usage.New(err.Error(), usage.HelpFor(c))
		}
		if namesInterpreterWithCR(path) {
			return fmt.Errorf("%s has Windows line endings (CRLF), so its interpreter cannot be found; convert them to LF", path)
		}
	}
	return nil
}

// namesInterpreterWithCR reports whether a script's first line ends in a carriage return that becomes part of its
// interpreter's name. After an option, the interpreter may accept it.
func namesInterpreterWithCR(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false // a program need not be readable
	}
	defer func() { _ = f.Close() }()
	line, _ := bufio.NewReader(io.LimitReader(f, 256)).ReadString('\n')
	words := strings.Fields(strings.TrimPrefix(line, "#!"))
	return strings.HasPrefix(line, "#!") && strings.HasSuffix(line, "\r\n") && (len(words) == 1 || len(words) == 2 && filepath.Base(words[0]) == "env")
}

// watchSignals calls interrupt at the first SIGINT, SIGTERM or SIGHUP, and returns a context that ends at the second.
// Until stop is called, a write to a closed pipe returns an error instead of ending the process.
func watchSignals(interrupt func()) (aborted context.Context, stop func()) {
	aborted, abort := context.WithCancel(context.Background())
	stops, pipes := make(chan os.Signal, 2), make(chan os.Signal, 1)
	signal.Notify(stops, os.Interrupt, syscall.SIGTERM)
	if !signal.Ignored(syscall.SIGHUP) { // as under nohup
		signal.Notify(stops, syscall.SIGHUP)
	}
	signal.Notify(pipes, syscall.SIGPIPE)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for range 2 {
			select {
			case <-stops:
				interrupt()
			case <-aborted.Done():
			}
		}
		signal.Stop(stops) // a third ends the process
		abort()
	})
	return aborted, func() {
		abort()
		watcher.Wait()
		signal.Stop(pipes)
	}
}

// printLeased writes without a buffer, so that only printed events are acknowledged.
func printLeased(c *cli.Context, p *printer) client.Handler {
	var turn sync.Mutex
	return func(_ context.Context, d client.LeasedEvent) (err error) {
		turn.Lock()
		defer turn.Unlock()
		if p.format == "table" {
			err = printEvent(c, p, &d.Event)
		} else {
			fields := envelope(&d.Event)
			err = p.json(json.RawMessage(fmt.Appendf(fields[:len(fields)-1], `,"attempt":%d}`, d.Attempt)))
		}
		if err != nil {
			return fmt.Errorf("%w: write standard output: %w", errUnusable, err)
		}
		return nil
	}
}

// runFor runs the command for one event, until the lease is lost or aborted ends.
func runFor(leased, aborted context.Context, c *cli.Context, d client.LeasedEvent) error {
	ctx, cancel := context.WithCancel(leased)
	defer cancel()
	defer context.AfterFunc(aborted, cancel)()
	words := c.Args().Tail()
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(d.Data), destination(c.App.Writer), c.App.ErrWriter
	cmd.Env = slices.Concat(os.Environ(), eventEnvironment(d))
	finish := inOwnGroup(cmd)
	defer finish()
	delay, err := runWithDelayPipe(cmd)
	_, unstartable := errors.AsType[*fs.PathError](err)
	switch {
	case err == nil, errors.Is(err, exec.ErrWaitDelay):
		return nil
	case aborted.Err() != nil:
		return client.ErrRelease
	case cmd.Process == nil && (unstartable || errors.Is(err, exec.ErrNotFound)):
		return fmt.Errorf("%w: %w", errUnusable, err)
	}
	return withRetryDelay(fmt.Errorf("%s: %w", words[0], err), delay)
}

func eventEnvironment(d client.LeasedEvent) (env []string) {
	headers := []byte("{}")
	if len(d.Headers) > 0 {
		headers, _ = json.Marshal(d.Headers) // cannot fail for strings
	}
	for name, value := range map[string]any{
		"TOPIC": d.Topic, "OFFSET": d.Offset, "EPOCH": d.Epoch, "ID": d.ID, "TIME": d.Time.Format(time.RFC3339Nano), "TYPE": d.Type,
		"CONTENT_TYPE": d.ContentType, "SENDER": d.Sender, "ATTEMPT": d.Attempt, "MAX_ATTEMPTS": d.MaxAttempts, "HEADERS": string(headers),
	} {
		env = append(env, fmt.Sprintf("PUSHD_EVENT_%s=%v", name, value))
	}
	return env
}
