package cli

import (
	"io"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"sync"
	"syscall"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/logqueue"
)

// withQueuedOutput is a command that runs nodes. The readers of its standard output and error can neither delay nor
// end it. That includes its final error, which is therefore reported here.
func withQueuedOutput(do func(c *cli.Context, talk *logqueue.Queue) error) cli.ActionFunc {
	return func(c *cli.Context) error {
		// Unlike an ignored signal, a handled one is not inherited. It stays handled, since a stalled write may
		// still fail while the process exits.
		signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
		out, talk := logqueue.New(destination(c.App.Writer), logFormat), logqueue.New(c.App.ErrWriter, logFormat)
		c.App.Writer, c.App.ErrWriter = out, talk
		defer log.SetOutput(log.Writer())
		log.SetOutput(talk) // of libraries that have no other logger
		code := report(talk, do(c, talk))
		var closing sync.WaitGroup
		closing.Go(out.Close)
		closing.Go(talk.Close)
		closing.Wait()
		if code == exitOK {
			return nil
		}
		return &alreadyReported{code}
	}
}

// logFormat writes text for people and JSON for machines.
func logFormat(w io.Writer, level slog.Leveler) slog.Handler {
	options := &slog.HandlerOptions{Level: level}
	if info, err := os.Stderr.Stat(); err == nil && info.Mode()&os.ModeCharDevice != 0 {
		return slog.NewTextHandler(w, options)
	}
	return slog.NewJSONHandler(w, options)
}
