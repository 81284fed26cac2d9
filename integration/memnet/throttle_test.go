package memnet

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestAThrottleDelaysOnlyWhatItsHostSendsUntilItIsHealed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const bytesPerSecond = 64 << 10
		n := New()
		a, b := connected(t, n)
		wantTime := func(from, to net.Conn, want time.Duration) {
			t.Helper()
			began := time.Now()
			go func() { _, _ = from.Write(make([]byte, bytesPerSecond)) }()
			_, err := io.ReadFull(to, make([]byte, bytesPerSecond))
			if took := time.Since(began); err != nil || took != want {
				t.Errorf("from %s: got %v after %v, want all bytes after %v", from.LocalAddr(), err, took, want)
			}
		}
		n.Throttle(hostA, bytesPerSecond)
		wantTime(a, b, time.Second)
		wantTime(b, a, 0)
		n.Heal()
		wantTime(a, b, 0)
	})
}
