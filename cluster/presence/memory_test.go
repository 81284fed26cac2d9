package presence

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol/wire"
)

// fillRooms puts 100 members into each of some rooms, on node 2.
func (c *crowd) fillRooms(count, infoBytes int) (rooms []string, members []*Attendance) {
	for i := range count {
		rooms = append(rooms, fmt.Sprint("room.", i))
	}
	for i := range 100 {
		joined, _ := enter(c.Context(), c.node(2), rooms, fmt.Sprint("user-", i), []byte(strconv.Quote(strings.Repeat("x", infoBytes))), nil)
		members = append(members, joined...)
	}
	time.Sleep(3 * time.Second)
	return rooms, members
}

func TestRemoteBytesAreCloseToTheHeap(t *testing.T) {
	for _, infoBytes := range []int{0, 100, 900} {
		inCrowd(t, 2, func(c *crowd) {
			rooms, _ := c.fillRooms(100, infoBytes)
			before := heapNow()
			enter(c.Context(), c.node(1), rooms, "me", nil, func(*wire.PresenceChange) {})
			time.Sleep(3 * time.Second)
			held, counted := int64(heapNow()-before), c.node(1).RemoteBytes()
			c.Logf("%d bytes of info: %d bytes held, %d counted", infoBytes, held, counted)
			if held > 2*counted || counted > 2*held {
				c.Errorf("%d bytes of info: got %d bytes counted, want within a factor of 2 of the %d held", infoBytes, counted, held)
			}
		})
	}
}

func TestRemoteMembersCountOnlyWhileClientsNeedThem(t *testing.T) {
	inCrowd(t, 2, func(c *crowd) {
		rooms, members := c.fillRooms(1, 800)
		want := func(when string, node int, kilobytes int64) {
			c.Helper()
			time.Sleep(2 * time.Second)
			if got := c.node(node).RemoteBytes(); got < kilobytes*1000 || got > kilobytes*1100 {
				c.Errorf("%s: got %d bytes, want about %d kB", when, got, kilobytes)
			}
		}
		watch := func(node int) func() { return c.node(node).Watch(c.Context(), rooms[0], func(*wire.PresenceChange) {}) }
		watch(2)
		want("the members' own node", 2, 0)
		c.node(1).List(c.Context(), rooms[0], "", 1)
		want("after a list", 1, 0)
		stop := watch(1)
		want("with a watcher", 1, 100)
		for i, m := range members[:50] {
			m.Leave(0)
			members[50+i].Update([]byte("1"))
		}
		want("with half of the members, and less info", 1, 10)
		stop()
		want("after the watcher has left", 1, 0)
		watch(1)
		c.kill(2)
		time.Sleep(20 * time.Second)
		want("after their node has died", 1, 0)
	})
}

func TestTheCountsOfADeadNodeAreFreed(t *testing.T) {
	inCrowd(t, 2, func(c *crowd) {
		c.fillRooms(1, 0)
		c.kill(2)
		time.Sleep(keepDown + time.Minute)
		p := c.node(1)
		p.mu.Lock()
		defer p.mu.Unlock()
		if len(p.replicas) > 0 {
			c.Errorf("got the counts of %d other nodes, want none", len(p.replicas))
		}
	})
}
