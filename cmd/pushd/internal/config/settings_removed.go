package config

import (
	"os"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol/input"
)

// removedSettings are refused by name, wherever they are set. The usage of each says what applies instead.
func removedSettings() []setting {
	return []setting{
		{name: "auth-role-no-split", usage: "a string in a role claim is always one role, except in scope and scp"},
	}
}

func (s *setting) removal() string {
	return "this setting was removed, so delete it; " + s.usage
}

// removedFlags are parsed only so that they can be refused.
func removedFlags() (flags []cli.Flag) {
	for _, s := range removedSettings() {
		flags = append(flags, UnlistedFlag{settingFlag{&cli.BoolFlag{Name: s.name}}})
	}
	return flags
}

// checkRemoved refuses the flag of a removed setting, and also its variable if variables apply.
func checkRemoved(c *cli.Context, variables bool) error {
	for _, s := range removedSettings() {
		switch {
		case c.IsSet(s.name):
			return usage.New("--"+s.name+": "+s.removal(), usage.HelpFor(c))
		case variables && input.Trim(os.Getenv(s.variable())) != "":
			return usage.New(s.variable()+": "+s.removal(), usage.HelpFor(c))
		}
	}
	return nil
}
