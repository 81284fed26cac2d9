package config

import (
	"fmt"
	"strings"

	"github.com/pushd/pushd/protocol/input"
)

// ShownSetting is a line of `config show`.
type ShownSetting struct {
	Name   string `json:"name"`
	Value  string `json:"value"`
	Origin string `json:"origin"`
}

// Shown lists all settings, without app secrets and the passwords that URLs may have.
func (c *Node) Shown() (rows []ShownSetting) {
	for _, s := range settings() {
		row := ShownSetting{s.path(), s.initial, "default"}
		if origin := c.origins[s.name]; origin != "" {
			row.Value, row.Origin = s.text(c), origin
			if s.name == pusherAppSetting {
				row.Value = c.pusher.redacted()
			}
		}
		row.Value = input.Redact(row.Value)
		rows = append(rows, row)
	}
	return rows
}

// Described returns the settings as text, a line each.
func (c *Node) Described() string {
	var b strings.Builder
	for _, r := range c.Shown() {
		fmt.Fprintf(&b, "%s: %s  # %s\n", r.Name, input.EscapeLine(r.Value), r.Origin)
	}
	return b.String()
}
