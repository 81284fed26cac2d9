package cli

import (
	"flag"
	"fmt"
	"os"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol/input"
)

// parsedFlag is a flag whose value goes through a parser of package input. Commands read
// it as they would the wrapped flag, with Context.Duration, Context.Int and so on.
type parsedFlag struct {
	usage.Flag
	canonical func(string) (string, error) // rewrites a value in the library's syntax
}

// sizeFlag makes an integer flag accept sizes such as 10MB.
func sizeFlag(f usage.Flag) cli.Flag { return &parsedFlag{f, canonical(input.Size)} }

// withParser gives duration and integer flags the syntax of package input.
func withParser(f cli.Flag) cli.Flag {
	switch f := f.(type) {
	case *cli.DurationFlag:
		return &parsedFlag{f, canonical(input.Duration)}
	case *cli.IntFlag:
		return &parsedFlag{f, canonical(input.Int)}
	case *cli.Uint64Flag:
		return &parsedFlag{f, canonical(input.Uint)}
	}
	return f
}

func canonical[T any](parse func(string) (T, error)) func(string) (string, error) {
	return func(text string) (string, error) {
		value, err := parse(text)
		return fmt.Sprint(value), err
	}
}

func (f *parsedFlag) Apply(set *flag.FlagSet) error {
	if err := f.Flag.Apply(set); err != nil {
		return err
	}
	for _, name := range f.Names() {
		defined := set.Lookup(name)
		defined.Value = &parsedValue{defined.Value.(flag.Getter), f.canonical}
		for _, variable := range f.GetEnvVars() { // the library has read it in its own syntax
			if text := os.Getenv(variable); text != "" {
				if err := defined.Value.Set(text); err != nil {
					return fmt.Errorf("%s: %w", variable, err)
				}
			}
		}
	}
	return nil
}

type parsedValue struct {
	flag.Getter
	canonical func(string) (string, error)
}

func (v *parsedValue) Set(text string) error {
	text, err := v.canonical(text)
	if err != nil {
		return err
	}
	return v.Getter.Set(text)
}
