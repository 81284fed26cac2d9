//go:build release

package chaos

import (
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/aged"
	"github.com/pushd/pushd/integration/internal/harness"
)

func TestANodeOfAnOlderReleaseIsRefilledOnlyAfterItsUpgrade(t *testing.T) {
	const lastWithoutRefills = "b7e7f266"
	older := aged.BuildCommit(t, lastWithoutRefills)
	first, away := missADeletion(t)
	away.Program = older
	away.Start()
	away.WaitSaid("the disk is full")
	select {
	case <-away.Exited:
		t.Fatalf("the older node has exited:\n%s", away.Stderr)
	case <-time.After(30 * time.Second): // for several transfers
	}
	if strings.Contains(away.Stderr.String(), "replica removed from this node") {
		t.Fatalf("the older node has dropped a replica:\n%s", away.Stderr)
	}
	away.Stop()
	away.Program = harness.Binary
	wantRefill(first, away)
}
