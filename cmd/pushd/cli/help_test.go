package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"
)

func TestEveryCommandPrintsItsHelpWhereverTheFlagStands(t *testing.T) {
	app := newApp(nil, nil, nil)
	eachCommand(app.Commands, nil, func(words []string, _ *cli.Command) {
		asked := slices.Concat([]string{"pushd"}, words, []string{"--help"})
		for _, args := range [][]string{
			slices.Concat(words, []string{"orders", "--help"}),
			slices.Concat(words, []string{"-h"}),
			slices.Concat(words, []string{"orders", "-help", "--", "data"}),
			slices.Concat(words, []string{"--unknown", "orders", "--help=true"}),
			slices.Concat([]string{"--help"}, words, []string{"orders"}),
		} {
			if got := hoist(app, append([]string{"pushd"}, args...)); !slices.Equal(got, asked) {
				t.Errorf("%q: got %q, want %q", args, got, asked)
			}
		}
		code, out, talk := pushd("", append(words, "orders", "--help")...)
		if name := "pushctl " + strings.Join(words, " ") + " - "; code != exitOK || !strings.Contains(out, name) {
			t.Errorf("%s orders --help: got exit code %d, %q and %q, want its help", words, code, out, talk)
		}
	})
}

func TestTheHelpFlagIsDataAsAValueAndAfterTwoDashes(t *testing.T) {
	app := newApp(nil, nil, nil)
	for in, want := range map[string]string{
		"publish a -- --help":            "publish -- a --help",
		"consume a -- grep -h":           "consume -- a grep -h",
		"publish a b --type --help":      "publish --type --help a b",
		"--type -h publish a b":          "publish --type -h a b",
		"publish a b --type=--help":      "publish --type=--help a b",
		"publish a b --help=false":       "publish --help=false a b",
		"publish a help":                 "publish a help",
		"cluster --server --help status": "cluster status --server --help",
		"publish a --type -- --help":     "publish --help",
		"publish -h a":                   "publish -h a",
		"publish a -h":                   "publish --help",
		"cluster statsu -h":              "cluster -h statsu",
		"publish a ---h":                 "publish ---h a",
		"publsh a --help":                "publsh a",
	} {
		got := strings.Join(hoist(app, append([]string{"pushd"}, strings.Fields(in)...)), " ")
		if got != "pushd "+want {
			t.Errorf("hoist(%s): got %q, want %q", in, got, "pushd "+want)
		}
	}
}

func TestACommandDoesNotSucceedWhenTheHelpFlagIsMeantForAHost(t *testing.T) {
	for _, command := range []string{"check node", "cluster wait", "snapshot save", "config check", "publish a b"} {
		code, _, talk := pushd("", append(strings.Fields(command), "-h", "127.0.0.1")...)
		if code != exitUsage {
			t.Errorf("%s -h 127.0.0.1: got exit code %d and %q, want a usage error", command, code, talk)
		}
	}
}

func BenchmarkNewApp(b *testing.B) {
	b.ReportAllocs()
	for b.Loop() {
		newApp(nil, nil, nil)
	}
}
