//go:build release

package deploy

import (
	"path/filepath"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/tool"
)

const installedPythonClient = `import importlib.metadata, pathlib, sys
import pushd

assert importlib.metadata.version("pushd") == pushd.__version__
assert pathlib.Path(pushd.__file__).with_name("py.typed").exists()
client = pushd.Client(sys.argv[1])
subscription = client.subscribe("python")
client.publish("python", "hello")
print(next(subscription).data)
`

// TestPipInstallsThePythonClient installs it from a fresh clone in each way that the guide lists, without an index.
func TestPipInstallsThePythonClient(t *testing.T) {
	harness.NotShort(t)
	t.Parallel()
	python, u, node := tool.Find(t, "python3"), newInstaller(t), harness.StartNode(t, "n1")
	dir := t.TempDir()
	harness.WriteFile(t, filepath.Join(dir, "app.py"), installedPythonClient)
	u.sh(t, u.clone, `make release RELEASES= && grep py3-none-any.whl dist/SHA256SUMS`)
	u.sh(t, dir, `"$1" -m venv venv`, python)
	for name, source := range map[string]string{
		"wheel":    `"$1"/dist/pushd-*.whl`,
		"git":      `"git+file://$1#subdirectory=protocol/python"`,
		"folder":   `"$1/protocol/python"`,
		"editable": `--editable "$1/protocol/python"`,
		"sdist":    `"./$(PYTHONPATH="$1/protocol/python/backend" venv/bin/python -c 'import pushd_build; print(pushd_build.build_sdist("."))')"`,
	} {
		t.Run(name, func(t *testing.T) {
			u.sh(t, dir, `venv/bin/pip install --no-index --no-cache-dir `+source, u.clone)
			wantGreeting(t, u.sh(t, dir, `venv/bin/python app.py "$1"`, node.URL("")))
			u.sh(t, dir, `venv/bin/pip uninstall --yes pushd && ! venv/bin/python -c 'import pushd'`)
		})
	}
	t.Run("the wheel is reproducible", func(t *testing.T) {
		u.sh(t, dir, `cp -R "$1/protocol/python" copy && chmod 700 copy/pushd/*.py && touch -t 200101010000 copy/pushd/*.py
			TZ=Asia/Tokyo venv/bin/pip wheel --no-index --no-cache-dir ./copy && cmp pushd-*.whl "$1"/dist/pushd-*.whl`, u.clone)
	})
}
