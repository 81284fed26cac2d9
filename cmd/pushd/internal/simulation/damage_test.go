package simulation

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

// withTwoPartitions runs a test on three nodes, with a topic in each of two partitions whose first segments are sealed.
func withTwoPartitions(t *testing.T, test func(c *sweptCluster, topics [2]string)) {
	inSweptCluster(t, memoryTempDir(t), 3, 2, func(c *sweptCluster) {
		c.awaitHealth()
		var topics [2]string
		for i := range splitTopics {
			topics[c.node(0).Catalog.Current().PartitionOf(splitTopic(i))] = splitTopic(i)
		}
		c.publishRounds(100, topics[:]...)
		c.runFor(5 * time.Second)
		c.snapshotAll()
		test(c, topics)
	})
}

func (c *sweptCluster) firstSegment(i int) string {
	return filepath.Join(c.dataOf(i), "part/p0000/00000000000000000001.seg")
}

// wantProblem waits until a node's status has a problem with all of some texts.
func (c *sweptCluster) wantProblem(asked int, texts ...string) {
	c.Helper()
	c.await(5*time.Minute, func() error {
		problems := c.node(asked).Status(c.Context()).Health.Problems
		for _, problem := range problems {
			if !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(problem, text) }) {
				return nil
			}
		}
		return fmt.Errorf("got the problems %q, want one with %q", problems, texts)
	})
}

// publishInOwnFrame stores an event in a frame that holds no other group's records, and returns a text of it. The first
// frame of a segment holds the state of every group.
func (c *sweptCluster) publishInOwnFrame(topic string) (text string) {
	c.Helper()
	segments := func() (paths []string) {
		for _, i := range c.up() {
			found, _ := filepath.Glob(filepath.Join(c.dataOf(i), "wal/*.wal")) // the pattern is valid
			paths = append(paths, found...)
		}
		return paths
	}
	for {
		before := segments()
		c.publishRounds(1, topic)
		c.runFor(5 * time.Second)
		if slices.Equal(before, segments()) {
			return fmt.Sprintf("event-%d.", c.serial)
		}
	}
}

// flipText changes a text in each file that has it, and does the reverse when it is called again with the result.
func flipText(t *testing.T, pattern, text string) (flipped string) {
	flipped = strings.ToUpper(text)
	if flipped == text {
		flipped = strings.ToLower(text)
	}
	paths, _ := filepath.Glob(pattern) // the pattern is valid
	for _, path := range paths {
		content, err := os.ReadFile(path)
		mustSucceed(t, err)
		if at := bytes.Index(content, []byte(text)); at >= 0 {
			file, err := os.OpenFile(path, os.O_WRONLY, 0)
			mustSucceed(t, err)
			_, err = file.WriteAt([]byte(flipped), int64(at))
			mustSucceed(t, err)
			mustSucceed(t, file.Close())
		}
	}
	return flipped
}

func TestOnlyThePartitionThatIsDamagedEverywhereWaits(t *testing.T) {
	for name, damage := range map[string]func(c *sweptCluster, i int, event string) (undo func()){
		"a segment": func(c *sweptCluster, i int, _ string) func() { return moveAway(c.T, c.firstSegment(i)) },
		"a frame of the log": func(c *sweptCluster, i int, event string) func() {
			log := filepath.Join(c.dataOf(i), "wal/*.wal")
			flipped := flipText(c.T, log, event)
			return func() { flipText(c.T, log, flipped) }
		},
	} {
		t.Run(name, func(t *testing.T) {
			withTwoPartitions(t, func(c *sweptCluster, topics [2]string) {
				event := c.publishInOwnFrame(topics[0])
				c.stopAll()
				undos := []func(){damage(c, 0, event), damage(c, 1, event), damage(c, 2, event)}
				c.publishRounds(100, topics[1]) // the log moves on by several segments
				c.wantProblem(0, c.name(1)+" keeps its damaged files", "lead partition 0:", c.dataOf(1))
				problems := c.node(0).Status(c.Context()).Health.Problems
				if grows := strings.Contains(strings.Join(problems, "\n"), "the log of node "+c.name(1)+" grows"); grows != (name == "a frame of the log") {
					c.Errorf("got the problems %q, want a growing log only if the log is damaged", problems)
				}
				c.stopAll()
				for _, undo := range undos {
					undo()
				}
				c.wantEveryEvent()
				c.runFor(time.Minute)
				c.stopAll()
				c.wantEveryEvent()
			})
		})
	}
}

func TestANodeWithoutItsLogSaysWhatItWaitsFor(t *testing.T) {
	withTwoPartitions(t, func(c *sweptCluster, _ [2]string) {
		c.stopAll()
		mustSucceed(t, os.RemoveAll(filepath.Join(c.dataOf(0), "wal")))
		c.tryStart(0)
		c.tryStart(1)
		time.Sleep(time.Minute)
		for asked := range 2 {
			c.wantProblem(asked, c.name(0)+" keeps its damaged files", "the catalog, partition 0, partition 1", filepath.Join(c.dataOf(0), "wal"))
		}
		if err := c.node(0).Ready(); err == nil || !strings.Contains(err.Error(), "damaged") {
			t.Errorf("readiness: got %v, want the damage as the reason", err)
		}
		if _, err := os.Stat(filepath.Join(c.dataOf(0), "wal")); err == nil {
			t.Error("the node has made a new log, which would be in the way of the old one")
		}
		c.wantEveryEvent() // with the third node, the others elect leaders
		c.wantOwners()
	})
}

func TestOneNodeThatLostFilesRebuildsWithinSeconds(t *testing.T) {
	for _, lost := range []string{"wal", "raft", "part", "raft/g00000", "part/p0000/00000000000000000001.seg"} {
		t.Run(strings.ReplaceAll(lost, "/", ":"), func(t *testing.T) {
			withTwoPartitions(t, func(c *sweptCluster, _ [2]string) {
				c.Stop(2)
				mustSucceed(t, os.RemoveAll(filepath.Join(c.dataOf(2), lost)))
				began := time.Now()
				c.awaitHealth()
				if took := time.Since(began); took > 6*time.Second {
					t.Errorf("the rebuild took %v, want a few seconds", took)
				}
				c.wantEveryEvent()
				c.wantOwners()
			})
		})
	}
}

func TestAnAbandonedSeedDoesNotHoldUpARebuild(t *testing.T) {
	withTwoPartitions(t, func(c *sweptCluster, _ [2]string) {
		c.Stop(2)
		mustSucceed(t, os.RemoveAll(filepath.Join(c.dataOf(2), "wal")))
		mustSucceed(t, os.Mkdir(filepath.Join(c.dataOf(2), "raft/g00003"), 0o700))
		c.wantEveryEvent()
		c.wantOwners()
	})
}

func TestASegmentThatIsMovedUnderAllRunningNodesCanBePutBack(t *testing.T) {
	withTwoPartitions(t, func(c *sweptCluster, topics [2]string) {
		undos := []func(){moveAway(t, c.firstSegment(0)), moveAway(t, c.firstSegment(1)), moveAway(t, c.firstSegment(2))}
		c.wantProblem(0, "keeps its damaged files", "00000000000000000001.seg")
		c.runFor(5 * time.Minute)
		c.publishRounds(3, topics[1])
		c.stopAll()
		for _, undo := range undos {
			undo()
		}
		c.wantEveryEvent()
	})
}

func TestTheStatusNamesAnEventThatNoReplicaCanRepair(t *testing.T) {
	withTwoPartitions(t, func(c *sweptCluster, topics [2]string) {
		for i := range 3 {
			flipText(t, c.firstSegment(i), "event-3.")
		}
		c.wantProblem(0, c.name(2)+" has damaged events that no replica could repair", "topic "+topics[0], c.firstSegment(2))
		c.putPolicy(protocol.Policy{Pattern: topics[0], MaxEvents: 90})
		c.awaitHealth() // retention has removed the event, though not its segment
	})
}

func TestTheStatusForgetsAnEventOnceItIsRepaired(t *testing.T) {
	withTwoPartitions(t, func(c *sweptCluster, topics [2]string) {
		flipText(t, c.firstSegment(0), "event-3.")
		flipText(t, c.firstSegment(1), "event-3.")
		c.Stop(2)
		c.wantProblem(0, c.name(0)+" has damaged events")
		c.runFor(5 * time.Minute)
		c.wantEveryEvent()
	})
}
