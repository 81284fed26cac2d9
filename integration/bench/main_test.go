// Package bench measures real nodes: start, restart and scale.
package bench

import (
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
