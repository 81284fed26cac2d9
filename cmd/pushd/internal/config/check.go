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

// Validate loads the lists, and refuses settings that are invalid, unsafe or without effect. A node's start, a reload
// and pushctl config check all decide by it.
func (c *Node) Validate() error {
	_, err := c.Level()
	if err == nil {
		err = c.LoadLists()
	}
	if err == nil {
		err = c.Check()
	}
	return c.withProblems(err)
}

// withProblems returns one error for all problems and err, which may be nil.
func (c *Node) withProblems(err error) error {
	if len(c.Problems) == 0 {
		return err
	}
	text := strings.Join(c.Problems, "\n")
	if err != nil {
		text += "\n" + err.Error()
	}
	return usage.New(text, "pushctl config docs")
}
