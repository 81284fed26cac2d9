package telemetry

import (
	"context"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestASilentConnectionToACollectorIsClosedWithin30Seconds(t *testing.T) {
	for _, to := range []string{"https://collector.test", "https://me:secret@collector.test"} {
		_, client, err := splitCredentials("traces", to, func(string) string { return "" })
		if client == nil {
			t.Fatalf("%s: got no client and %v, want one with health checks", to, err)
		}
		synctest.Test(t, func(t *testing.T) {
			var closed atomic.Bool
			transport := client.Transport.(credentialTransport).next.(*http.Transport)
			transport.Proxy, transport.Protocols = nil, new(http.Protocols)
			transport.Protocols.SetUnencryptedHTTP2(true) // so the collector needs no handshake
			transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
				near, far := net.Pipe()
				go func() {
					_, _ = io.Copy(io.Discard, far)
					closed.Store(true)
				}()
				return near, nil
			}
			deadline := time.After(30 * time.Second)
			_, err := client.Get("http://collector.test")
			if <-deadline; err == nil || !closed.Load() {
				t.Errorf("%s: got %v and closed = %v, want an error and a closed connection", to, err, closed.Load())
			}
		})
	}
}
