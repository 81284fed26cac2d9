package config

import (
	"os"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/cmd/pushd/node"
	"github.com/pushd/pushd/protocol/input"
)

var (
	devOwnSettings     = []string{"port-offset", "log-level"} // these also have a variable
	devRefusedSettings = []string{"data-dir", "join", "bootstrap"}
)

// UnlistedFlag is accepted, but left out of the help.
type UnlistedFlag struct{ usage.Flag }

func (UnlistedFlag) IsVisible() bool { return false }

// DevFlags are the settings that pushctl dev accepts without listing them.
func DevFlags() (flags []cli.Flag) {
	for _, s := range devSettings() {
		flags = append(flags, UnlistedFlag{s.flag().(usage.Flag)})
	}
	return append(flags, removedFlags()...)
}

func devSettings() []setting {
	return slices.DeleteFunc(settings(), func(s setting) bool { return slices.Contains(devOwnSettings, s.name) })
}

// ReadDev reads flags only: the variables in a developer's shell may describe a real node.
func ReadDev(c *cli.Context) (*Node, error) {
	if err := checkRemoved(c, false); err != nil {
		return nil, err
	}
	cfg := &Node{Config: node.DevSettings(), LogLevel: c.String("log-level"), origins: map[string]string{}}
	var ignored []string
	if input.Trim(os.Getenv("PUSHD_CONFIG")) != "" {
		ignored = append(ignored, "PUSHD_CONFIG")
	}
	for _, s := range devSettings() {
		switch text, origin := s.override(c); {
		case origin == "":
		case origin == s.variable():
			if input.Trim(text) != "" {
				ignored = append(ignored, origin)
			}
		case slices.Contains(devRefusedSettings, s.name):
			return nil, usage.New(origin+" does not apply to dev, which keeps no data and joins no cluster; use pushctl agent", usage.HelpFor(c))
		default:
			cfg.checkFlag(c, &s)
			if err := cfg.set(&s, text, origin); err != nil {
				return nil, usage.New(origin+": "+err.Error(), usage.HelpFor(c))
			}
		}
	}
	if len(ignored) > 0 {
		cfg.warn("dev ignores %s; it takes settings only as flags", strings.Join(ignored, ", "))
	}
	cfg.Problems = append(cfg.Problems, devWarnings(cfg.Config)...)
	cfg.Settings = cfg.Described()
	return cfg, cfg.LoadLists()
}

// devWarnings leaves out the warning about a missing Web Push key, since a development cluster creates one.
func devWarnings(c node.Config) []string {
	c.WebPushKeyFile = "temporary" // Warnings reads no files
	return c.Warnings()
}
