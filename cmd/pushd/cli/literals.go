package cli

import (
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/protocol"
)

// literalArguments are the words of a usage line that stand for one name. PATTERN and TOPIC… take patterns.
var literalArguments = []string{"TOPIC", "NAME", "ID", "KEY", "NODE", "PARTITION", "FROM", "TO"}

// literalFlags name or select something. Each is taken literally unless its help mentions a pattern.
var literalFlags = []string{
	"topic", "type", "prefix", "after", "sub", "jti", "owner", "member", "worker", "node", "source",
	"id", "event-id", "schedule-key", "idempotency-key", "iss", "aud", "auth-issuer", "auth-audience",
}

// checkSelectors runs before every command.
func checkSelectors(c *cli.Context) error {
	warnOfLiteralPatterns(c)
	return refuseEmptySelectors(c)
}

// warnOfLiteralPatterns points out a * that is not a wildcard, since a command that selects nothing looks like one that
// has nothing left to do. It is no error: a user's name or an id may contain a *.
func warnOfLiteralPatterns(c *cli.Context) {
	warn := func(what, value string) {
		if looksLikePattern(value) {
			warnf(c, "%s %s is taken literally, as one value and not as a pattern; it takes no wildcards", what, protocol.Quote(value))
		}
	}
	for i, word := range strings.Fields(c.Command.ArgsUsage) {
		if word = strings.Trim(word, "[]"); slices.Contains(literalArguments, word) {
			warn(word, c.Args().Get(i))
		}
	}
	for _, f := range c.Command.Flags {
		if name := f.Names()[0]; c.IsSet(name) && isLiteral(c.Command, f) {
			for _, value := range flagValues(c, name) {
				warn(dashed(name), value)
			}
		}
	}
}

func looksLikePattern(value string) bool { return strings.Contains(value, "*") }

func isLiteral(command *cli.Command, f cli.Flag) bool {
	name := f.Names()[0]
	if name == "header" { // elsewhere it is data, such as Accept: */*
		return command.Name == "subscribe" || command.Name == "history"
	}
	described, ok := f.(cli.DocGenerationFlag)
	return ok && slices.Contains(literalFlags, name) && !strings.Contains(described.GetUsage(), "pattern")
}

// flagValues returns the values of a flag, whether or not it is repeatable.
func flagValues(c *cli.Context, name string) []string {
	if values := c.StringSlice(name); values != nil {
		return values
	}
	return []string{c.String(name)}
}
