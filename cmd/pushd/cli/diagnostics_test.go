package cli

import (
	"errors"
	"io"
	"log"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/logqueue"
)

func TestTheStandardLogOfANodeSharesItsQueue(t *testing.T) {
	var talk strings.Builder
	app := &cli.App{Writer: io.Discard, ErrWriter: &talk, Action: withQueuedOutput(func(_ *cli.Context, queue *logqueue.Queue) error {
		if log.Writer() != io.Writer(queue) {
			t.Errorf("the standard log writes to a %T, want the queue", log.Writer())
		}
		return errors.New("the cause")
	})}
	err := app.Run([]string{"pushd"})
	if code := report(&talk, err); code != exitFailed || talk.String() != "pushctl: the cause\n" {
		t.Errorf("got exit code %d and %q, want 1 and the cause once", code, &talk)
	}
}
