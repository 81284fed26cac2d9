package releases

import (
	"flag"
	"os"
	"slices"
	"testing"

	"github.com/pushd/pushd/integration/internal/aged"
	"github.com/pushd/pushd/integration/internal/harness"
)

var writeRelease = flag.String("write-release", "", "build this commit and record its data set in integration/testdata/releases")

func TestTheDataOfEveryReleaseOpensWhole(t *testing.T) {
	harness.Smoke(t)
	t.Parallel()
	for _, release := range aged.Releases {
		t.Run(release, func(t *testing.T) {
			if testing.Short() && release != aged.Latest() {
				t.Skip("-short opens only the data of the latest release")
			}
			if *writeRelease == release {
				aged.RecordRelease(t, release)
			}
			flags := slices.Concat(harness.OpenFlags, aged.WebPushFlags(t, release))
			nodes := harness.NewNodes(t, 3, flags...)
			history := aged.UnpackRelease(t, release, nodes)
			harness.ServeAll(nodes)
			history.WantAttempts(nodes...)
			history.WantWhole(nodes, harness.NewReceiver(t, nil))
			history.WantDevices(nodes...)

			// A node with an empty disk is filled from the release's snapshots.
			nodes[2].Kill()
			if err := os.RemoveAll(nodes[2].Dir); err != nil {
				t.Fatal(err)
			}
			nodes[2].Serve()
			nodes[2].WaitWhole(3)
			history.WantKept(nodes[2])

			fresh := harness.StartNode(t, "fresh", flags...)
			harness.MustRun(t, "snapshot", "restore", aged.UnpackBackup(t, release), "--force", "--server", fresh.URL(""))
			history.WantKept(fresh)
			history.WantApplications(fresh, "epoch") // a restore starts new epochs
			history.WantRestoredJobs(fresh)
			history.WantHolds(fresh)
			history.WantDevices(fresh)
			history.WantPending(fresh)
		})
	}
}
