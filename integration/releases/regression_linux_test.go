//go:build release

package releases

import (
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"

	"github.com/pushd/pushd/integration/internal/aged"
	"github.com/pushd/pushd/integration/internal/harness"
)

// confirmations is how many comparisons in a row must show a regression. Under a fault, any build fails a request now
// and then, as during an election.
const confirmations = 3

// TestNoRegressionForOrdinaryClients runs every client under every condition, on the latest release or PUSHD_BASELINE, and
// on this build. It needs the whole machine, so make regressions runs it alone.
func TestNoRegressionForOrdinaryClients(t *testing.T) {
	release := os.Getenv("PUSHD_BASELINE")
	if release == "" {
		release = aged.BuildCommit(t, aged.Latest())
	}
	for _, c := range conditions {
		for _, size := range c.sizes {
			t.Run(fmt.Sprintf("%s/nodes=%d", c.name, size), func(t *testing.T) { wantNoRegression(t, release, c, size) })
		}
	}
}

func wantNoRegression(t *testing.T, release string, c condition, size int) {
	var before, after *outcomes
	var suspects []string
	for round := range confirmations {
		before, after = runSideBySide(t, release, c, size)
		worse := after.worseThan(before)
		if round > 0 {
			worse = slices.DeleteFunc(worse, func(client string) bool { return !slices.Contains(suspects, client) })
		}
		if len(worse) == 0 {
			return
		}
		suspects = worse
		t.Logf("worse in round %d: %q", round+1, suspects)
	}
	for _, client := range suspects {
		t.Errorf("%s: this build has %v; the release has %v", client, after.of(client), before.of(client))
	}
}

// runSideBySide runs both programs at once, so that they meet the same noise.
func runSideBySide(t *testing.T, release string, c condition, size int) (before, after *outcomes) {
	var runs sync.WaitGroup
	runs.Go(func() { t.Run("release", func(t *testing.T) { before = runTrial(t, release, c, size) }) })
	runs.Go(func() { t.Run("build", func(t *testing.T) { after = runTrial(t, harness.Binary, c, size) }) })
	runs.Wait()
	if before == nil || after == nil {
		t.Fatal("a trial failed or was skipped, so nothing was compared")
	}
	return before, after
}
