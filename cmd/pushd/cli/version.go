package cli

import (
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
)

// release is the number of this release. A test keeps the npm package and the release notes equal to it.
const release = "0.15.0"

func versionCommand() *cli.Command {
	return &cli.Command{
		Name: "version", Usage: "print the version, the commit and the Go version that it was built with", Flags: []cli.Flag{outputFlag()},
		Action: withPrinter(anyNumber, func(c *cli.Context, p *printer) error {
			commit := commitOf(buildInfo())
			return p.show(
				map[string]string{"version": version(), "commit": commit, "go": runtime.Version(), "os": runtime.GOOS, "arch": runtime.GOARCH},
				fmt.Sprintf("pushd %s, commit %s, %s %s/%s", version(), commit, runtime.Version(), runtime.GOOS, runtime.GOARCH),
			)
		}),
	}
}

// version identifies this build, to its user and to the other nodes.
func version() string { return versionOf(buildInfo()) }

func buildInfo() *debug.BuildInfo {
	if info, ok := debug.ReadBuildInfo(); ok {
		return info
	}
	return &debug.BuildInfo{}
}

// versionOf returns the release number. A known commit follows as semantic versioning's build metadata, as in
// 0.5.0+1a2b3c4, so that the cluster status tells two builds of one release apart.
func versionOf(info *debug.BuildInfo) string {
	commit := shortCommit.FindString(commitOf(info))
	switch {
	case commit == "":
		return release
	case slices.Contains(info.Settings, debug.BuildSetting{Key: "vcs.modified", Value: "true"}):
		return release + "+" + commit + ".dirty"
	default:
		return release + "+" + commit
	}
}

var shortCommit = regexp.MustCompile(`^[0-9a-f]{7}`)

// commitOf returns what `git show` takes for the commit that the program was built from. A build in a checkout notes the
// commit itself. `go install MODULE@VERSION` notes the version only: a tag, or a made-up version that ends with the commit.
func commitOf(info *debug.BuildInfo) string {
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" {
			return s.Value
		}
	}
	switch version := info.Main.Version; {
	case version == "" || version == "(devel)":
		return "unknown"
	case untagged.MatchString(version):
		return version[strings.LastIndex(version, "-")+1:]
	default:
		return version
	}
}

// untagged are the versions that Go makes up for a commit without a tag.
var untagged = regexp.MustCompile(`[-.]\d{14}-[0-9a-f]{12}$`)
