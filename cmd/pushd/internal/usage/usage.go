package usage

import (
	"strings"

	"github.com/urfave/cli/v2"
	"github.com/xrash/smetrics"
)

// Plain is a flag's usage without the marks around its value.
func Plain(text string) string { return strings.ReplaceAll(text, "`", "") }

// DidYouMean names the nearest candidate, if one is near.
func DidYouMean(word string, candidates []string) string {
	if best := Nearest(word, candidates); best != "" {
		return "; did you mean " + best + "?"
	}
	return ""
}

// Nearest returns the candidate that is most like a word, "" if none is.
func Nearest(word string, candidates []string) string {
	best, least := "", len(word)/4+2
	for _, c := range candidates {
		if d := smetrics.WagnerFischer(word, c, 1, 1, 1); d < least && 2*d < len(strings.TrimLeft(c, "-")) {
			best, least = c, d
		}
	}
	return best
}

// Flag is what the library's flag types have in common.
type Flag interface {
	cli.DocGenerationFlag
	IsVisible() bool
	IsRequired() bool
}

// Error is a mistake in the command line.
type Error struct{ reason, help string }

// New returns an [Error]. help is the command that explains the right usage.
func New(reason, help string) error { return &Error{reason, help} }

func (u *Error) Error() string { return u.reason + "\nTry '" + u.help + "'." }

// HelpFor is the command line that explains the command.
func HelpFor(c *cli.Context) string {
	if c.Command == nil || c.Command.HelpName == "" {
		return "pushctl --help"
	}
	return c.Command.HelpName + " --help"
}
