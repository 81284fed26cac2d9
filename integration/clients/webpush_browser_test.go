//go:build ci

package clients

import (
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
)

func TestTheWebPushModulesWorkInAFakeBrowser(t *testing.T) {
	dir := sdkProject(t)
	for _, script := range []string{"push", "push-worker"} {
		t.Run(script, func(t *testing.T) { harness.MustRunIn(t, dir, "node", script+".mjs") })
	}
}

// The served module is several files in one scope, whose names can collide.
func TestANodeServesTheWebPushModule(t *testing.T) {
	dir, node := sdkProject(t), harness.StartNode(t, "n1")
	saveModules(t, node, dir, "pushd.js", "pushd-push.js")
	got := harness.MustRunIn(t, dir, "node", "--input-type=module", "--eval", `import { Client, PushdError } from "./pushd.js";
import * as push from "./pushd-push.js";
const err = await push.enablePush(new Client(), "a", { unregister() {} }).catch((err) => err);
console.log(Object.keys(push).join(), err.code, err instanceof PushdError);`)
	if want := "disablePush,enablePush push_unsupported true\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
