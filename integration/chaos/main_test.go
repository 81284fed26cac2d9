// Package chaos injects faults into real clusters: crashes, network cuts, failing disks, power cuts and damaged files.
package chaos

import (
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
