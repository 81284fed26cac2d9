package config

import (
	"fmt"
	"strings"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
)

// Template returns a configuration file in which every setting is a comment.
func Template() string {
	var b strings.Builder
	b.WriteString("# Settings of a pushd node. Remove the # before a setting to change it.\n# Check the file with: pushctl config check FILE\n")
	group := ""
	for _, s := range settings() {
		indent := ""
		if s.group != group {
			group = s.group
			fmt.Fprintf(&b, "\n# --- %s ---\n", group)
			if group == groupLimits {
				b.WriteString(limitsKey + ":\n")
			}
		}
		if s.group == groupLimits {
			indent = "  "
		}
		fmt.Fprintf(&b, "%s# %s (default: %s)\n%s# %s: %s\n", indent, usage.Plain(s.usage), s.initial, indent, s.key(), s.example())
	}
	return b.String()
}

// example is a value that the setting may have, as the file has it.
func (s *setting) example() string {
	var scratch Node
	text := s.initial
	if s.parse(&scratch, text) != nil {
		text = map[string]string{"number": "1000", "duration": "10s"}[s.kind()]
		if s.name == "max-client-memory" {
			text = "512MiB"
		}
	}
	switch {
	case s.kind() == "list":
		return "[]"
	case s.kind() == "text" && strings.ContainsAny(text, " ,"), text == "none", text == "any":
		return `""`
	}
	return text
}

// referenceIntro begins the page of all settings in the guide.
const referenceIntro = `# Settings

This shows what a node would use, and where each value comes from:

` + "```sh" + `
pushctl config show --origin
` + "```" + `

Each setting has a flag of ` + "`pushctl agent`" + `, an environment variable and a key in the configuration file. Flags override environment variables, which override the file. An empty variable counts as unset. ` + "`pushctl config init pushd.yaml`" + ` writes a file with all settings as comments, ` + "`pushctl config check pushd.yaml`" + ` tells whether a node would start with it, and ` + "`pushctl agent --config pushd.yaml`" + ` uses it.

## Values

| Type | Accepted forms |
|---|---|
| duration | 90s, 10m, 1h30m, 7d, 2w. A day is 24 hours |
| size | 4096, 10MB (kB, MB, GB, TB: powers of 1000), 1.5GiB (KiB, MiB, GiB, TiB: powers of 1024) |
| number | decimal; 010 is 10 |
| true or false | also yes, no, on, off, 1, 0 |
| list | a YAML list, a repeated flag, or items separated by commas or white space |

Values are trimmed. ${NAME} and ${NAME:-default} expand to environment variables; paths also expand $NAME and a leading ~/. Configuration, key, certificate and token files may be UTF-8, or UTF-16 with a byte order mark, with any line endings.

Any of these files may be a pipe, such as a shell's ` + "`<(COMMAND)`" + `. A node keeps what it read from the pipe, also at SIGHUP. To change the contents of a named pipe, start another writer and then send SIGHUP.

Secrets are read alike from flags, variables and files. A secret that is one whole $NAME is expanded, and secret files may have comments. A node does not start if a secret refers to an unset variable, is a placeholder, such as $(NAME), %NAME%, {{ name }} or changeme, or is a published sample.
`

// Reference returns the guide's page of all settings.
func Reference() string {
	var b strings.Builder
	b.WriteString(referenceIntro)
	group := ""
	for _, s := range settings() {
		if s.group != group {
			group = s.group
			fmt.Fprintf(&b, "\n## %s\n\n| Flag | Meaning |\n|---|---|\n", group)
		}
		meaning := usage.Plain(s.usage)
		if s.reloaded {
			meaning += ". SIGHUP reloads it"
		}
		fmt.Fprintf(&b, "| `--%s` | %s. **Default:** %s. Key `%s` (%s), variable `%s` |\n",
			s.name, strings.ReplaceAll(meaning, "|", `\|`), s.initial, s.path(), s.kind(), s.variable())
	}
	return b.String()
}
