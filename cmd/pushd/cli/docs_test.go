package cli

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"
)

var update = flag.Bool("update", false, "write the guide's pages of settings and commands")

// TestTheGuideHasAllSettingsAndCommands compares two pages of the guide with what the program knows. After a change:
// go test ./cmd/pushd/cli -run TheGuideHas -update.
func TestTheGuideHasAllSettingsAndCommands(t *testing.T) {
	for name, want := range map[string]string{"configuration.md": settingsReference(), "commands.md": commandReference()} {
		path := "../docs/" + name
		if *update {
			if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		got, err := os.ReadFile(path)
		if err != nil || string(got) != want {
			t.Errorf("%s is not what the program says (%v); write it anew: go test ./cmd/pushd/cli -run TheGuideHas -update", name, err)
		}
	}
}

const commandIntro = `# Commands

Every command prints its usage with ` + "`--help`" + `:

` + "```sh" + `
pushctl --help
` + "```" + `

Flags may come before or after arguments. ` + "`ls` and `rm` may be written `list` and `remove`." + ` Data goes to standard output, everything else to standard error. Control characters are escaped on a terminal and unchanged in a pipe. [Exit codes](troubleshooting.md#a-node-does-not-start) are the same for all commands.

A server URL may start with http, https, ws or wss. The scheme is optional for a loopback address with a port.
`

// commandReference is the page of all commands.
func commandReference() string {
	var b strings.Builder
	b.WriteString(commandIntro)
	fmt.Fprint(&b, "\n## Flags of all client commands\n\n")
	shared := clientFlags()
	writeFlags(&b, shared, nil)
	known := flagNamesOf(shared)
	for _, c := range newApp(nil, nil, nil).Commands {
		writeCommand(&b, "##", "pushctl", c, known)
	}
	return b.String()
}

func flagNamesOf(flags []cli.Flag) (names []string) {
	for _, f := range flags {
		names = append(names, f.Names()[0])
	}
	return append(names, "help")
}

func writeCommand(b *strings.Builder, level, parent string, c *cli.Command, known []string) {
	if c.Hidden || c.Name == "help" {
		return
	}
	name := parent + " " + c.Name
	fmt.Fprintf(b, "\n%s %s\n\n%s.\n", level, name, upperFirst(plainUsage(c.Usage)))
	how := c.UsageText
	if how == "" && c.Action != nil && c.ArgsUsage != "" {
		how = name + " " + c.ArgsUsage
	}
	if text := strings.TrimSpace(how + "\n\n" + c.Description); text != "" {
		fmt.Fprintf(b, "\n```text\n%s\n```\n", text)
	}
	flags := c.Flags
	flags = slices.DeleteFunc(slices.Clone(flags), func(f cli.Flag) bool {
		_, unlisted := f.(unlistedFlag)
		return unlisted
	})
	if slices.ContainsFunc(flags, func(f cli.Flag) bool { return f.Names()[0] == "cluster-key-file" }) && len(flags) >= len(nodeFlags()) {
		b.WriteString("\nIts flags are the [settings](configuration.md) of a node.\n")
		known = append(flagNamesOf(nodeFlags()), known...)
	}
	writeFlags(b, flags, known)
	for _, sub := range c.Subcommands {
		writeCommand(b, "###", name, sub, known)
	}
}

// writeFlags writes a table of the flags that are not known already.
func writeFlags(b *strings.Builder, flags []cli.Flag, known []string) {
	head := "\n| Flag | Meaning |\n|---|---|\n"
	for _, f := range flags {
		d, ok := f.(cli.DocGenerationFlag)
		if !ok || slices.Contains(known, f.Names()[0]) {
			continue
		}
		b.WriteString(head)
		head = ""
		names := make([]string, 0, 2)
		for _, n := range f.Names() {
			names = append(names, "`"+dashed(n)+"`")
		}
		meaning := strings.ReplaceAll(upperFirst(plainUsage(d.GetUsage())), "|", `\|`)
		if v := strings.Trim(d.GetDefaultText(), `"`); d.TakesValue() && v != "" && v != "0" && v != "0s" && !strings.Contains(meaning, "(default") {
			meaning += " (default: " + v + ")"
		}
		fmt.Fprintf(b, "| %s | %s |\n", strings.Join(names, ", "), meaning)
	}
}

func upperFirst(s string) string {
	if s == "" {
		return s
	}
	return strings.ToUpper(s[:1]) + s[1:]
}
