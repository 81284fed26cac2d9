package simulation

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/pushd/pushd/cmd/pushd/recovery"
)

// loseFirstSegment deletes a segment of partition 0 on some nodes, lets them find that out, and stops all.
func (c *sweptCluster) loseFirstSegment(nodes ...int) {
	c.stopAll()
	for _, i := range nodes {
		mustSucceed(c.T, os.Remove(c.firstSegment(i)))
	}
	c.runFor(30 * time.Second)
	c.stopAll()
}

func TestARecoveryContinuesFromTheReplicaThatHasItsSegments(t *testing.T) {
	withTwoPartitions(t, func(c *sweptCluster, _ [2]string) {
		c.loseFirstSegment(0, 1)
		for i := range 2 {
			found, err := recovery.Inspect(c.dataOf(i))
			mustSucceed(t, err)
			if held := found.Partitions[0]; held.Index > 0 {
				t.Errorf("%s offers a replica that it cannot open, up to index %d: a recovery may choose it, and drop the sound one", c.name(i), held.Index)
			}
		}
		sound, err := recovery.Inspect(c.dataOf(2))
		mustSucceed(t, err)
		if held := sound.Partitions[0]; held.Damaged || held.Index == 0 {
			t.Errorf("the sound node offers %+v", held)
		}
		plan, err := recovery.Recover(recovery.Options{DataDir: c.dataOf(0), Survivors: []recovery.Inspection{sound}, Yes: true})
		if err != nil || len(plan.Lost) > 0 {
			t.Errorf("a recovery beside the sound node: got %v, and the lost partitions %v", err, plan.Lost)
		}
	})
}

func TestARecoveryRecreatesAPartitionWhoseSegmentIsLostEverywhere(t *testing.T) {
	withTwoPartitions(t, func(c *sweptCluster, _ [2]string) {
		c.loseFirstSegment(0, 1, 2)
		plan, err := recovery.Recover(recovery.Options{DataDir: c.dataOf(0), RecreateLost: true, Yes: true})
		mustSucceed(t, err)
		if !slices.Equal(plan.Lost, []uint16{0}) {
			t.Errorf("lost partitions: got %v, want [0], since the node cannot start with that replica", plan.Lost)
		}
	})
}

func TestTheLogShrinksAgainWhenTheWaitEnds(t *testing.T) {
	withTwoPartitions(t, func(c *sweptCluster, topics [2]string) {
		segments := func() int {
			paths, _ := filepath.Glob(filepath.Join(c.dataOf(0), "wal/*.wal")) // the pattern is valid
			return len(paths)
		}
		event := c.publishInOwnFrame(topics[0])
		c.stopAll()
		flipText(t, filepath.Join(c.dataOf(0), "wal/*.wal"), event)
		c.machines[2].state = machineLeaving // so that partition 0 has no leader
		c.publishRounds(500, topics[1])
		waiting := segments()
		c.Start(2)
		c.awaitHealth()
		c.publishRounds(100, topics[1])
		c.runFor(time.Minute)
		if got := segments(); got > waiting/2 {
			t.Errorf("the log had %d segments during the wait, and still has %d", waiting, got)
		}
		c.wantEveryEvent()
	})
}
