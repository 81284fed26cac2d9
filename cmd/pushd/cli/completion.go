package cli

import (
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
)

func completionCommand() *cli.Command {
	return &cli.Command{
		Name: "completion", Usage: "print a shell completion script", ArgsUsage: "bash|zsh|fish",
		Action: func(c *cli.Context) error {
			script, err := "", error(nil)
			switch c.Args().First() {
			case "bash":
				script = bashCompletion
			case "zsh":
				script = zshCompletion
			case "fish":
				script, err = c.App.ToFishCompletion()
			default:
				err = usage.New(fmt.Sprintf("unsupported shell %q; use bash, zsh or fish", c.Args().First()), "pushctl completion --help")
			}
			if err == nil {
				_, err = fmt.Fprintln(c.App.Writer, script)
			}
			return err
		},
	}
}

func manualCommand() *cli.Command {
	return &cli.Command{
		Name: "manual", Hidden: true, Usage: "print the manual page, for make install",
		Action: func(c *cli.Context) error {
			page, err := c.App.ToMan()
			if err != nil {
				return err
			}
			_, err = fmt.Fprint(c.App.Writer, page)
			return err
		},
	}
}

const bashCompletion = `_pushctl() {
	COMPREPLY=($(compgen -W "$("${COMP_WORDS[@]:0:COMP_CWORD}" --generate-bash-completion 2>/dev/null)" -- "${COMP_WORDS[COMP_CWORD]}"))
}
complete -o default -F _pushctl pushctl`

const zshCompletion = `#compdef pushctl
_pushctl() { compadd -- $("${words[@]:0:$((CURRENT-1))}" --generate-bash-completion 2>/dev/null) }
if [ "$funcstack[1]" = _pushctl ]; then _pushctl; else compdef _pushctl pushctl; fi`
