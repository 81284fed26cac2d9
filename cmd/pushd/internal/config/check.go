package config

import (
	"cmp"
	"fmt"
	"log/slog"
	"strings"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
)

// Level is the log level of the settings, which can be changed later.
func (c *Node) Level() (*slog.LevelVar, error) {
	level := new(slog.LevelVar)
	if c.LogLevel == "" {
		return level, nil
	}
	if err := level.UnmarshalText([]byte(strings.Replace(strings.ToLower(c.LogLevel), "warning", "warn", 1))); err != nil {
		return nil, usage.New(fmt.Sprintf("--log-level: %q is not debug, info, warn or error", c.LogLevel), "pushctl agent --help")
	}
	return level, nil
}

// LoadLists reads the Pusher apps and the sources.
func (c *Node) LoadLists() error { return cmp.Or(c.loadPusherApps(), c.loadSources()) }

// Validate loads the lists, and refuses settings with which no node can start.
func (c *Node) Validate() error {
	if _, err := c.Level(); err != nil {
		return err
	}
	if err := c.LoadLists(); err != nil {
		return err
	}
	return c.Check()
}
