package harness

import (
	"testing"

	"github.com/pushd/pushd/integration/internal/ports"
)

// OffsetPorts is the number of consecutive ports that [FreeOffset] reserves.
const OffsetPorts = ports.OffsetPorts

// FreeOffset returns a --port-offset, and reserves its block of ports until the test ends.
func FreeOffset(t *testing.T) int {
	t.Helper()
	return ports.FreeOffset(t)
}

// FreeAddr reserves a loopback address on which nobody listens.
func FreeAddr(t testing.TB) string {
	t.Helper()
	return ports.FreeAddr(t)
}
