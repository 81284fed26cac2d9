//go:build ci

package clients

import (
	"path/filepath"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
)

// saveModules downloads modules from a node, so that Node can import them.
func saveModules(t *testing.T, node *harness.Process, dir string, names ...string) {
	t.Helper()
	for _, name := range names {
		text, err := node.Get("/" + name)
		if err != nil {
			t.Fatal(err)
		}
		harness.WriteFile(t, filepath.Join(dir, name), string(text))
	}
	harness.WriteFile(t, filepath.Join(dir, "package.json"), `{"type":"module"}`)
}

func TestANodeServesLiveState(t *testing.T) {
	dir, node := sdkProject(t), harness.StartNode(t, "n1")
	saveModules(t, node, dir, "pushd.js", "pushd-live-state.js")
	got := harness.MustRunIn(t, dir, "node", "--input-type=module", "--eval", `import { Client } from "./pushd.js";
import { LiveState, preload } from "./pushd-live-state.js";
const client = new Client({ url: process.argv[1] }), load = () => 40;
const initial = await preload(client, "a", load);
await client.publish("a", 2);
console.log(await new Promise((resolve) => {
  new LiveState(client, "a", { initial, load, reduce: (n, { data }) => n + data, onChange: ({ state }) => state !== 40 && resolve(state) });
}));
client.close();`, node.URL(""))
	if want := "42\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
