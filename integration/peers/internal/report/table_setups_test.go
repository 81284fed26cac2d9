package report

import (
	"testing"

	"github.com/pushd/pushd/integration/peers/internal/cluster"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

func TestAServersBestSetupIsPublished(t *testing.T) {
	for more, want := range map[bool]float64{true: 30, false: 20} {
		results := NewTable("publish", "any")
		results.More = more
		for _, round := range [][2]float64{{20, 30}, {90, 1}, {19, 31}} {
			results.Add("load", rig.PushdName, 10)
			results.Add("load", cluster.JetStreamSetup{Streams: 1}.Name(), round[0])
			results.Add("load", cluster.JetStreamSetup{Streams: 3}.Name(), round[1])
		}
		if got := results.Median("load", rig.JetStreamDefault); got != want || len(results.servers) != 2 {
			t.Errorf("more is better: %v: got %v in the columns %q, want %v in one of two", more, got, results.servers, want)
		}
	}
}
