package releases

import (
	"testing"

	"github.com/pushd/pushd/integration/internal/aged"
	"github.com/pushd/pushd/integration/internal/harness"
)

func TestTheDataOfEveryReleaseSplitsWhole(t *testing.T) {
	if !harness.LongChaos() {
		t.Skip("make chaos LONG=1 runs it; other tests split the data of two releases")
	}
	for _, release := range aged.Releases {
		t.Run(release, func(t *testing.T) {
			nodes := harness.NewNodes(t, 3, harness.OpenFlags...)
			history := aged.UnpackRelease(t, release, nodes)
			harness.ServeAll(nodes)
			s, err := nodes[0].Status()
			if err != nil {
				t.Fatal(err)
			}
			nodes[0].BeginSplit(2 * len(s.Partitions))
			nodes[0].WaitSplit(2 * len(s.Partitions))
			history.WantWhole(nodes, harness.NewReceiver(t, nil))
		})
	}
}
