//go:build ci

package clients

import (
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
)

func TestLeavingAJavaScriptIteratorLosesNoEvent(t *testing.T) {
	dir, node := sdkProject(t), harness.StartNode(t, "n1")
	harness.MustRunIn(t, dir, "node", "iterator.mjs", node.URL(""))
}
