//go:build ci

package clients

import (
	"encoding/json"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/npm"
	"github.com/pushd/pushd/integration/tool"
)

// typeScriptSettings are the options of common projects. None has skipLibCheck, which would hide errors in the declarations.
var typeScriptSettings = []struct {
	name, options string
	legacy        bool // TypeScript 7 has removed one of the options
}{
	{"commonjs", `"module": "commonjs", "types": []`, true},
	{"commonjs with Node's types", `"module": "commonjs", "target": "es2016", "types": ["node"]`, true},
	{"node10", `"module": "esnext", "moduleResolution": "node10", "target": "es2020", "types": []`, true},
	{"Node", `"module": "nodenext", "lib": ["es2022"], "types": ["node"]`, false},
	{"bundler", `"module": "esnext", "moduleResolution": "bundler", "lib": ["es2020", "dom"], "types": []`, false},
	{"service worker", `"module": "preserve", "lib": ["es2022", "webworker"], "types": []`, false},
	{"strictest", `"module": "node16", "verbatimModuleSyntax": true, "exactOptionalPropertyTypes": true, "noUncheckedIndexedAccess": true, "types": []`, false},
}

func TestEveryEntryPointCompilesUnderCommonTypeScriptSettings(t *testing.T) {
	harness.NotShort(t)
	t.Parallel()
	project := npm.Project(t)
	importEntryPoints(t, project)
	typeScript5 := filepath.Join(tool.NpmPackages(t, "testdata/openapi"), "node_modules", ".bin", "tsc")
	build := []string{"--build", "--verbose"} // which names the settings before their errors
	for _, settings := range typeScriptSettings {
		file := settings.name + ".json"
		config := `{"compilerOptions": {"strict": true, "noEmit": true, "skipDefaultLibCheck": true, ` + settings.options + `}}`
		harness.WriteFile(t, filepath.Join(project, file), config)
		build = append(build, file)
		if !settings.legacy {
			t.Run(settings.name, func(t *testing.T) { harness.MustRunIn(t, project, bin("tsc"), "--project", file) })
		}
	}
	// One process checks all settings, since this compiler is slow until Node has optimized it.
	t.Run("TypeScript 5", func(t *testing.T) { harness.MustRunIn(t, project, typeScript5, build...) })
}

// importEntryPoints writes a module for each entry point of the installed package.
func importEntryPoints(t *testing.T, project string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(project, "node_modules", "@pushd", "client", "package.json"))
	if err != nil {
		t.Fatal(err)
	}
	var manifest struct{ Exports map[string]any }
	if err := json.Unmarshal(text, &manifest); err != nil || len(manifest.Exports) == 0 {
		t.Fatalf("package.json has no exports (%v)", err)
	}
	harness.WriteFile(t, filepath.Join(project, "package.json"), `{"type":"module"}`)
	for subpath := range manifest.Exports {
		module := path.Join("@pushd/client", subpath)
		file := path.Base(module) + ".ts"
		harness.WriteFile(t, filepath.Join(project, file), fmt.Sprintf("export * as entry from %q;\n", module))
	}
}
