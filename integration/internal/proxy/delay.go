package proxy

import (
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/lag"
)

// RoundTrip is what [Delay] adds to a request and its response.
const RoundTrip = 40 * time.Millisecond

// Delay returns an address that forwards TCP connections to target, as a distant network does. It shows the races
// that loopback hides. The target need not listen yet.
func Delay(t testing.TB, target string) string {
	t.Helper()
	return lag.Link{RoundTrip: RoundTrip}.Forward(t, "127.0.0.1:0", target)
}

// Throttle is [Delay] at 4 MB/s in each direction of a connection, in pieces that split TLS records.
func Throttle(t testing.TB, target string) string {
	t.Helper()
	return lag.Link{RoundTrip: RoundTrip, PieceBytes: 1400, PerByte: time.Second / 4e6}.Forward(t, "127.0.0.1:0", target)
}
