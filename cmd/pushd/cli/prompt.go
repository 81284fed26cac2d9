package cli

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
)

// warnf reports a problem that does not fail the command.
func warnf(c *cli.Context, format string, args ...any) {
	_, _ = fmt.Fprintln(c.App.ErrWriter, "pushctl: warning:", fmt.Sprintf(format, args...))
}

func forceFlag() cli.Flag {
	return &cli.BoolFlag{Name: "force", Usage: "do not ask for confirmation; required without a terminal if there is something to confirm"}
}

// announce warns of the risks that are not "". If there are any, it returns an error unless the user accepts them, on a
// terminal or with --force.
func announce(c *cli.Context, question string, risks ...string) error {
	warned := false
	for _, risk := range risks {
		if risk != "" {
			warnf(c, "%s", risk)
			warned = true
		}
	}
	switch {
	case !warned || c.Bool("force") || c.Bool("dry-run"):
		return nil
	case !interactive(c):
		return usage.New("nothing was changed: without a terminal, this needs --force", usage.HelpFor(c))
	case !confirm(c, question):
		return errors.New("nothing was changed; --force skips the question")
	}
	return nil
}

// interactive reports whether all three standard streams are the same terminal.
func interactive(c *cli.Context) bool {
	in, isFile := c.App.Reader.(*os.File)
	_, shown := asTerminal(c.App.Writer)
	screen, onScreen := asTerminal(c.App.ErrWriter)
	if !isFile || !shown || !onScreen {
		return false
	}
	a, _ := in.Stat()
	b, _ := screen.file.Stat()
	return os.SameFile(a, b)
}

// confirm asks a question. Anything but y or yes declines, including an interrupt.
func confirm(c *cli.Context, question string) bool {
	_, _ = fmt.Fprint(c.App.ErrWriter, question, " [y/N] ")
	reply, err := untilDone(c.Context, nil, func() (word string, err error) {
		_, err = fmt.Fscanln(c.App.Reader, &word)
		return strings.ToLower(word), err
	})
	return err == nil && (reply == "y" || reply == "yes")
}
