// Package releases tests compatibility with every release: its data, its requests, its names and its nodes.
package releases

import (
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
