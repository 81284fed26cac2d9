//go:build ci

package clients

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/tool"
)

func TestAClientGeneratedFromOpenAPICompilesAndRuns(t *testing.T) {
	harness.NotShort(t)
	t.Parallel()
	const source = "testdata/openapi"
	dir := t.TempDir()
	if err := os.Symlink(filepath.Join(tool.NpmPackages(t, source), "node_modules"), filepath.Join(dir, "node_modules")); err != nil {
		t.Fatal(err)
	}
	harness.CopyFiles(t, source, dir, "generate.mjs", "client.mts")
	server := harness.StartNode(t, "n1").URL("")
	harness.MustRunIn(t, dir, "node", "generate.mjs", server)
	harness.MustRunIn(t, dir, "node", "node_modules/typescript/bin/tsc", "--strict", "--skipLibCheck", "--module", "nodenext", "--target", "es2022", "client.mts")
	if got, want := harness.MustRunIn(t, dir, "node", "client.mjs", server), `[1000000,1,[{"total":12},7],1,"bad_cursor","subscribe"]`+"\n"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
