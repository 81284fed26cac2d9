// Package tool finds the programs that tests use beside Go.
//
// `make deps` installs them. Only test files with the build tag ci or release may use
// this package, so that `make test` needs nothing but Go. A test whose program is
// missing is skipped. Where CI is set, it fails.
package tool

import (
	"os"
	"os/exec"
	"testing"
)

// Find returns the path of the first of names that is installed.
func Find(t testing.TB, names ...string) string {
	t.Helper()
	for _, name := range names {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	Missing(t, names[0]+" is not installed (make deps installs it; for make release-check, add TIER=release)")
	return ""
}

// Missing skips the test because this machine lacks something, or fails it in CI.
func Missing(t testing.TB, why string) {
	t.Helper()
	if os.Getenv("CI") != "" {
		t.Fatal(why)
	}
	t.Skip(why)
}
