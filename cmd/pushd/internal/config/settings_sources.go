package config

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/cmd/pushd/node"
	"github.com/pushd/pushd/protocol/input"
)

const defaultDataDir = "pushd-data"

// Read collects the settings of --config, then the environment, then the flags.
func Read(c *cli.Context, version string) (*Node, error) {
	return ReadWithFile(c, c.String("config"), version)
}

// ReadWithFile is [Read] with the file at path instead of --config.
func ReadWithFile(c *cli.Context, path, version string) (*Node, error) {
	if err := checkRemoved(c, true); err != nil {
		return nil, err
	}
	cfg := &Node{Config: node.Config{Version: version, FoundAfter: foundAfter}, origins: map[string]string{}}
	if path != "" {
		if err := readConfigFile(LocalPath(path), cfg); err != nil {
			return nil, err
		}
	}
	cfg.inFile = len(cfg.origins)
	for _, s := range settings() {
		text, origin := s.override(c)
		if origin != "" && s.name == "data-dir" {
			cfg.literalDataDir = text
		}
		if origin == "" || origin == s.variable() && input.Trim(text) == "" {
			continue
		}
		cfg.checkFlag(c, &s)
		if err := cfg.set(&s, text, origin); err != nil {
			return nil, usage.New(origin+": "+err.Error(), usage.HelpFor(c))
		}
	}
	cfg.checkDataDir()
	cfg.checkVariables(os.Environ())
	cfg.Problems = append(cfg.Problems, cfg.Warnings()...)
	return cfg, nil
}

// AddJoinArguments adds the addresses that follow agent join.
func (c *Node) AddJoinArguments(args []string) {
	if from := c.origins["join"]; from != "--join" && from != "PUSHD_JOIN" {
		c.Join = nil // the arguments replace the file's
	}
	c.Join = append(c.Join, input.List(args...)...)
}

// Count returns how many settings the file has, and how many are set by any source.
func (c *Node) Count() (inFile, all int) { return c.inFile, len(c.origins) }

// override returns the text of the setting's flag, or else of its variable. origin is
// empty if neither is present.
func (s *setting) override(c *cli.Context) (text, origin string) {
	if v, ok := c.Generic(s.name).(*typedValues); ok && len(v.values) > 0 {
		if s.kind() == "list" {
			return v.String(), "--" + s.name
		}
		return v.values[len(v.values)-1], "--" + s.name
	}
	if text, ok := os.LookupEnv(s.variable()); ok {
		return text, s.variable()
	}
	return "", ""
}

// checkFlag warns if a flag discards a key, a token check or the data directory by what is
// likely an accident: it is empty, as from an unset shell variable, or repeated like a list.
func (c *Node) checkFlag(ctx *cli.Context, s *setting) {
	v, ok := ctx.Generic(s.name).(*typedValues)
	if !ok || len(v.values) == 0 || !s.isPath() && !strings.HasPrefix(s.name, "auth-") {
		return
	}
	earlier := c.origins[s.name]
	if input.Trim(os.Getenv(s.variable())) != "" {
		earlier = s.variable()
	}
	last := v.values[len(v.values)-1]
	switch {
	case input.Trim(last) == "" && earlier != "":
		c.warn("--%s is empty, which cancels the value from %s; is a shell variable unset?", s.name, earlier)
	case s.kind() != "list" && slices.ContainsFunc(v.values, func(value string) bool { return value != last }):
		c.warn("--%s is repeated, but takes one value; only the last applies", s.name)
	}
}

// set trims, expands and parses a value from any source.
func (c *Node) set(s *setting, text, origin string) error {
	place := origin
	if origin != s.variable() && origin != "--"+s.name {
		place += ": " + s.key()
	}
	value, problem := c.resolve(s, input.Trim(text))
	if strings.HasSuffix(s.name, "-file") && value != text && Exists(text) {
		value, problem = text, "" // the file really has this name
	}
	if problem = cmp.Or(problem, s.suspicious(value)); problem != "" {
		c.warn("%s: %s", place, problem)
	}
	if err := s.parse(c, value); err != nil {
		if problem != "" {
			return fmt.Errorf("%w: %s", err, problem)
		}
		return err
	}
	if s.name == "join" && len(c.Join) == 0 { // such as an unset shell variable; the node would bootstrap a new cluster
		return fmt.Errorf("%q contains no gossip address, such as 10.0.0.1:7342", text)
	}
	c.origins[s.name] = origin
	return nil
}

// resolve expands a value. The secret in one goes through the reader of secrets instead.
func (c *Node) resolve(s *setting, text string) (value, problem string) {
	value, problem = c.expansion.expand(text, s.isPath())
	switch {
	case s.name == pusherAppSetting:
		_, names, _ := input.Expand(text, true)
		c.expansion.used = append(c.expansion.used, names...)
		return text, "" // loadPusherApps expands each part once
	case s.isURL() && strings.Contains(value, "@"):
		url, err := input.ParseSecretURL(text)
		if err != nil {
			return value, err.Error()
		}
		value = url.Reveal()
	}
	return value, problem
}

// suspicious describes what makes a value unlikely to be the intended one, if anything.
func (s *setting) suspicious(value string) string {
	first, _ := utf8.DecodeRuneInString(value)
	switch {
	case strings.ContainsRune(value, utf8.RuneError):
		return "the value is not UTF-8"
	case strings.ContainsRune(`"'“”‘’„`, first):
		return "the quotation marks are part of the value; remove them"
	case s.kind() != "list" && strings.Contains(value, "\n"):
		return "the value has several lines, but this setting is not a list"
	case strings.HasPrefix(value, "--"):
		return "the value looks like a flag; is the real value missing?"
	}
	return ""
}

// checkDataDir reports a node's data in the directory that the value names letter for
// letter. Older releases used that directory, and an upgrade must not start empty.
func (c *Node) checkDataDir() {
	literal, meant := cmp.Or(c.literalDataDir, defaultDataDir), cmp.Or(c.DataDir, defaultDataDir)
	a, _ := os.Stat(literal)
	b, _ := os.Stat(meant)
	if os.SameFile(a, b) || !Exists(filepath.Join(literal, "node.json")) {
		return
	}
	c.warn("data_dir is %q, but an older release stored this node's data in %q; stop the node and move that directory", meant, literal)
}

// Exists reports whether there is a file or a directory at path.
func Exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func (c *Node) warn(format string, args ...any) {
	c.Problems = append(c.Problems, fmt.Sprintf(format, args...))
}
