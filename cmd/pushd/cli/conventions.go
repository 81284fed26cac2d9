package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol/input"
)

// longVerbs are the other spellings of ls and rm.
var longVerbs = map[string]string{"ls": "list", "rm": "remove"}

// borrowedVerbs gives a noun its ls or rm where another command already does that job.
var borrowedVerbs = []struct{ noun, verb, from string }{
	{"nodes", "ls", "nodes"},
	{"nodes", "rm", "cluster rm"},
	{"cluster", "ls", "cluster members"},
	{"cluster members", "ls", "cluster members"},
	{"cluster members", "rm", "cluster rm"},
	{"token revocations", "ls", "token revocations"},
	{"token revocations", "rm", "token unrevoke"},
}

func addBorrowedVerbs(commands []*cli.Command) {
	for _, b := range borrowedVerbs {
		verb, noun := *findPath(commands, b.from), findPath(commands, b.noun)
		verb.Name, verb.Flags, verb.Subcommands = b.verb, slices.Clone(verb.Flags), nil
		verb.Hidden = strings.Contains(b.noun, " ")
		noun.Subcommands = append(noun.Subcommands, &verb)
	}
}

// findPath returns a command by its words, such as "cluster rm".
func findPath(commands []*cli.Command, path string) (c *cli.Command) {
	for name := range strings.FieldsSeq(path) {
		c = find(commands, name)
		commands = c.Subcommands
	}
	return c
}

// addSpellings lets ls and rm be written both ways.
func addSpellings(c *cli.Command) {
	for short, long := range longVerbs {
		switch c.Name {
		case short:
			c.Aliases = append(c.Aliases, long)
		case long:
			c.Aliases = append(c.Aliases, short)
		}
	}
}

// refuseEmptySelectors rejects an empty value of a flag that selects or classifies something. It is
// usually an unset shell variable, and ignoring it would select everything. --after and --prefix
// may be empty, because a loop over pages starts that way.
func refuseEmptySelectors(c *cli.Context) error {
	names := []string{"type", "header", "before", "topic", "id", "event-id", "schedule-key"}
	if c.Command.HasName("ls") || find(c.Command.Subcommands, "ls") != nil {
		names = append(names, "owner", "sub", "node") // elsewhere, an empty one means nobody
	}
	for _, name := range names {
		values := flagValues(c, name)
		if c.IsSet(name) && slices.ContainsFunc(values, func(v string) bool { return len(input.List(v)) == 0 }) {
			hint := "give a value, or omit the flag"
			if c.Command.Name == "update" && name != "header" {
				hint = "give a name or pattern, or '**' for all"
			}
			return usage.New(fmt.Sprintf("--%s is empty; %s", name, hint), usage.HelpFor(c))
		}
	}
	return nil
}

// group puts commands under a heading of --help. Headings are shown in alphabetical order.
func group(heading string, commands ...*cli.Command) []*cli.Command {
	for _, c := range commands {
		c.Category = heading
	}
	return commands
}

// listNoun is a command that lists, with or without ls.
func listNoun(name, usageText string, flags func() []cli.Flag, action cli.ActionFunc, more ...*cli.Command) *cli.Command {
	ls := &cli.Command{Name: "ls", Usage: usageText, Flags: flags(), Action: action}
	return &cli.Command{Name: name, Usage: usageText, Flags: flags(), Action: action, Subcommands: append([]*cli.Command{ls}, more...)}
}
