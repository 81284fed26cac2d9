package simulation

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/cmd/pushd/internal/datadir"
	"github.com/pushd/pushd/cmd/pushd/internal/testfile"
	"github.com/pushd/pushd/cmd/pushd/recovery"
)

func TestARecoveryDropsADamagedLogWithoutAFlagOnlyIfASurvivorHasThePartition(t *testing.T) {
	withTwoPartitions(t, func(c *sweptCluster, topics [2]string) {
		event := c.publishInOwnFrame(topics[0])
		c.stopAll()
		dir := c.dataOf(1)
		flipText(t, filepath.Join(dir, "wal/*.wal"), event)
		damaged, err := recovery.Inspect(dir)
		mustSucceed(t, err)
		sound, err := recovery.Inspect(c.dataOf(0))
		mustSucceed(t, err)
		for _, leftover := range []string{"wal/0000000000000000.free", "raft/g00002/unfinished.state"} {
			mustSucceed(t, os.WriteFile(filepath.Join(dir, leftover), nil, 0o600))
		}
		before := testfile.Contents(t, dir)

		for _, yes := range []bool{false, true} {
			_, err = recovery.Recover(recovery.Options{DataDir: dir, Yes: yes})
			if err == nil || !strings.Contains(err.Error(), filepath.Join(dir, "wal")) || !strings.Contains(err.Error(), "--recreate-lost") {
				t.Errorf("the last copy, with Yes %t: got %v, want a refusal that names the file and the flag", yes, err)
			}
		}
		o := recovery.Options{DataDir: dir, Survivors: []recovery.Inspection{sound}}
		plan, err := recovery.Recover(o)
		mustSucceed(t, err)
		if len(plan.Damage) != 1 || !strings.Contains(plan.Damage[0], filepath.Join(dir, "wal")) {
			t.Errorf("the dry run names the damage %q, want that of one replica, with its file", plan.Damage)
		}
		if !maps.Equal(before, testfile.Contents(t, dir)) {
			t.Fatal("a refusal or a dry run has changed the data directory")
		}

		o.Yes = true
		_, err = recovery.Recover(o)
		mustSucceed(t, err)
		_, err = recovery.Recover(recovery.Options{DataDir: c.dataOf(0), Survivors: []recovery.Inspection{damaged}, Yes: true})
		mustSucceed(t, err)
		c.machines[2].state = machineLeaving
		c.publishRounds(1, topics[:]...)
		c.runFor(time.Minute)
		for _, err := range c.missingEvents() {
			t.Error(err)
		}
	})
}

func TestADamagedSeedPinsTheLogOnlyUntilItsSplitIsRepeated(t *testing.T) {
	withTwoPartitions(t, func(c *sweptCluster, topics [2]string) {
		_, split := seedFirstChild(c.sim, c.node(0).Catalog.Current().Partitions[0])
		c.runFor(5 * time.Second)
		c.Stop(2)
		flipText(t, filepath.Join(c.dataOf(2), "wal/*.wal"), "Seed")
		c.awaitHealth()
		if c.node(2).probe().Store().Seeds().Attempt(datadir.GroupOf(split.Child)) != 0 {
			t.Fatal("the seed is not damaged")
		}
		splitTo(c.sim, 4)
		c.publishRounds(500, topics[1])
		c.runFor(time.Minute)
		if got := c.node(2).probe().Store().Stats().Segments; got > 16 {
			t.Errorf("the log has %d segments, want at most 16", got)
		}
	})
}
