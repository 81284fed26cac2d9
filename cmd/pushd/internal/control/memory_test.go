package control

import (
	"testing"

	"github.com/pushd/pushd/broker/ceiling"
)

func TestAPeersAccountGrowsOnlyWithTheFollowedReplicas(t *testing.T) {
	firm := func(bytes int64) ceiling.State { return ceiling.State{Firm: bytes} }
	known := peerMemory{account: ceiling.Account{State: firm(60)}, before: firm(10)}
	for name, c := range map[string]struct{ followed, shared, want int64 }{
		"new topics":                      {15, 15, 65},
		"a replica that has moved here":   {10, 60, 60},
		"a peer that has not loaded them": {10, 90, 90},
	} {
		if got := known.estimate(firm(c.followed), firm(c.shared)).Firm; got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}
