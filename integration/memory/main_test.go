// Package memory loads real nodes that have little memory, and kills one that exceeds it.
package memory

import (
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
