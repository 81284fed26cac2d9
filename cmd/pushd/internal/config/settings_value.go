package config

import (
	"flag"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol/input"
)

// flag returns the setting as a command-line flag.
func (s *setting) flag() cli.Flag {
	env := []string{s.variable()}
	switch s.field(&Node{}).(type) {
	case *bool:
		return settingFlag{&cli.BoolFlag{Name: s.name, EnvVars: env, Usage: s.usage, DisableDefaultText: true}}
	case *int, *time.Duration:
		return settingFlag{&cli.StringFlag{Name: s.name, EnvVars: env, Usage: s.usage, DefaultText: s.initial}}
	}
	return settingFlag{&cli.StringFlag{Name: s.name, EnvVars: env, Usage: fmt.Sprintf("%s (default: %s)", s.usage, s.initial)}}
}

// settingFlag uses a library flag only for its help text. It records values as typed and
// ignores the environment, so that Node.set parses every source alike.
type settingFlag struct{ usage.Flag }

func (f settingFlag) Apply(set *flag.FlagSet) error {
	set.Var(&typedValues{boolean: !f.TakesValue()}, f.Names()[0], f.GetUsage())
	return nil
}

// typedValues holds the value of each occurrence of a flag.
type typedValues struct {
	values  []string
	boolean bool
}

func (v *typedValues) IsBoolFlag() bool { return v.boolean }
func (v *typedValues) String() string   { return strings.Join(v.values, ",") }
func (v *typedValues) Set(text string) error {
	v.values = append(v.values, text)
	return nil
}

// parse stores the value of text in the setting's field of c.
func (s *setting) parse(c *Node, text string) (err error) {
	switch f := s.field(c).(type) {
	case *string:
		*f = text
	case *int:
		*f, err = s.number(text)
	case *bool:
		*f, err = input.Bool(text)
	case *time.Duration:
		*f, err = input.Duration(text)
	case *[]string:
		*f = input.List(strings.Fields(text)...) // addresses and origins contain no spaces
	}
	return err
}

// number parses an integer. A setting in bytes or MiB also takes a size, rounded up to its unit.
func (s *setting) number(text string) (int, error) {
	n, err := input.Int(text)
	unit := map[string]uint64{"bytes": 1, "memory": 1, "mib": 1 << 20}[s.name[strings.LastIndexByte(s.name, '-')+1:]]
	if err == nil || unit == 0 {
		return n, err
	}
	size, err := input.Size(text)
	if size > math.MaxInt {
		return 0, fmt.Errorf("%q is out of range", text)
	}
	return int((size + unit - 1) / unit), err
}

func (s *setting) isPath() bool {
	return strings.HasSuffix(s.name, "-file") || s.name == "data-dir" || s.name == "client-socket"
}

// isURL reports whether the value may contain a password.
func (s *setting) isURL() bool { return strings.Contains(s.usage, "`URL`") }
