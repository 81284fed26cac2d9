//go:build ci

package guide

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/tool"
)

// switchedSeries turns a series off and on before its first run, and repeats the start as a restarted backend does.
const switchedSeries = `
import assert from "node:assert/strict";

const pending = async () => (await (await client.request("/v1/scheduled?topic=digests.ann")).json()).scheduled.length;
for (const [step, want] of [[turnOn, 1], [turnOff, 0], [turnOn, 1], [turnOn, 1], [turnOff, 0]]) {
  await step("ann");
  assert.equal(await pending(), want, step.name);
}
await worker.close();
`

func TestTheRecurringRecipeContinuesASeriesThatIsSwitchedOffAndOn(t *testing.T) {
	t.Parallel()
	harness.NotShort(t)
	tool.Find(t, "node")
	p := newGuidePage(t, "../../cmd/pushd/docs/scheduled.md", filepath.Join(guideRoot(t), "recurring"))
	p.offset = guideCluster(t)
	_, recipe, _ := strings.Cut(p.text, "<!-- file: digests.mjs -->\n```js\n")
	recipe, _, found := strings.Cut(recipe, "// Ann turns her digest")
	yearly := strings.Replace(recipe, "const PERIOD = 1000;", "const PERIOD = 365 * 86400000;", 1)
	if !found || yearly == recipe {
		t.Fatal("scheduled.md has no recipe for recurring jobs with a period of a second")
	}
	harness.WriteFile(t, filepath.Join(p.dir, "switched.mjs"), p.local(yearly)+switchedSeries)
	p.shell("the recipe for recurring jobs", "pushctl consumers add digests 'digests.*'\nnode switched.mjs", false)
}
