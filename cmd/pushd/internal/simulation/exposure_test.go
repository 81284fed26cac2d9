package simulation

import (
	"net/netip"
	"testing"
	"time"
)

func TestWebhooksAreKeptFromBoundAndAdvertisedAddresses(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		running := startAdjusted(s, 0, func(*Config) {})
		s.within(time.Minute, "ready", func() bool { return running.CheckReady() == nil })
		cfg := Config{ClientAddr: ":1", PeerAddr: "192.0.2.1:2", HealthAddr: "localhost:3"}
		for addr, want := range map[string]bool{
			host(0) + ":7340": true, "127.0.0.2:1": true, "192.0.2.1:2": true, "127.0.0.1:3": true, "[::1]:3": true,
			host(0) + ":80": false, "127.0.0.1:2": false, "198.51.100.77:3": false,
		} {
			if got := running.IsOwnAddress(cfg, netip.MustParseAddrPort(addr)); got != want {
				t.Errorf("%s: got %v, want %v", addr, got, want)
			}
		}
	})
}
