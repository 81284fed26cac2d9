package presence

import (
	"strings"
	"testing"
	"time"
)

func TestAMemberHasTheNewestStatusOfItsRemainingConnections(t *testing.T) {
	// A step names a connection and joins (+), sets a status (=), leaves (-) or lingers (~). After
	// the colon is the status that all nodes must then report.
	scripts := []string{
		"a+1:1 b+2:2 b-:1",
		"a+: b+: a=1:1 b=2:2 b~:2 z+2:2 z-:1",
		"a+: b+2:2 b-:",
		"a+1:1 b+2:2 c+3:3 b-:3 c-:1",
		"a+1:1 b+2:2 a=1:1 a-:2",
		"a+1:1 b+null: b-:1",
		"a+1:1 b+:1 a-:1 c+:1 b-:1",
		"a+1:1 b+:1 a=2:2 a-:",
		"a+1:1 b+2:2 c+:2 b-:1",
		"a+: b+2:2 c+:2 b-:2 c-:",
	}
	inCrowd(t, 3, func(c *crowd) {
		for _, nodes := range []map[byte]int{{'a': 1, 'b': 1, 'c': 1, 'z': 1}, {'a': 1, 'b': 2, 'c': 3, 'z': 2}} {
			for _, script := range scripts {
				joined := map[byte]*Attendance{}
				for step := range strings.FieldsSeq(script) {
					value, want, _ := strings.Cut(step[2:], ":")
					var status []byte
					if value != "" {
						status = []byte(value)
					}
					switch name := step[0]; step[1] {
					case '+':
						all, _, _ := c.node(nodes[name]).Enter(c.Context(), Entry{Topics: []string{"room"}, ID: "ann", Status: status})
						joined[name] = all[0]
					case '=':
						joined[name].SetStatus(status)
					case '-':
						joined[name].Leave(0)
					case '~':
						joined[name].Leave(4 * time.Second)
					}
					time.Sleep(time.Second)
					for node := 1; node <= 3; node++ {
						if got := c.node(node).List(c.Context(), "room", "", 1).Members[0].Status; string(got) != want {
							c.Errorf("%s with %v, after %s: got %q on node %d, want %q", script, nodes, step, got, node, want)
						}
					}
				}
				for _, a := range joined {
					a.Leave(0)
				}
				time.Sleep(5 * time.Second)
			}
		}
	})
}

func TestPollingConnectionsKeepTheirStatusesInAnyOrder(t *testing.T) {
	inCrowd(t, 1, func(c *crowd) {
		for _, statuses := range []string{"12", "12", "21", "12"} {
			var polls []*Attendance
			for _, status := range []byte(statuses) {
				all, _, _ := c.node(1).Enter(c.Context(), Entry{Topics: []string{"room"}, ID: "ann", Status: []byte{status}})
				polls = append(polls, all...)
				time.Sleep(time.Second)
			}
			for _, a := range polls {
				a.Leave(15 * time.Second)
			}
			if got := c.node(1).List(c.Context(), "room", "", 1).Members[0].Status; string(got) != "2" {
				c.Errorf("polls in the order %s: got %s, want 2", statuses, got)
			}
		}
	})
}

// joinWith joins ann at a node with a status that was set at a time.
func (c *crowd) joinWith(node int, status string, set time.Time) *Attendance {
	all, _, _ := c.node(node).Enter(c.Context(), Entry{Topics: []string{"room"}, ID: "ann", Status: []byte(status), StatusSet: set})
	return all[0]
}

// wantStatus checks ann's status a second later.
func (c *crowd) wantStatus(when, want string) {
	c.Helper()
	time.Sleep(time.Second)
	if got := c.node(1).List(c.Context(), "room", "", 1).Members[0].Status; string(got) != want {
		c.Errorf("%s: got %q, want %q", when, got, want)
	}
}

func TestTheStatusThatWasSetLastWinsHoweverTabsReconnect(t *testing.T) {
	for _, node := range []int{1, 2} {
		inCrowd(t, 2, func(c *crowd) {
			away, cleared := time.Now().Add(-time.Hour), time.Now().Add(-time.Minute)
			c.joinWith(1, "null", cleared)
			hidden := c.joinWith(node, "1", away)
			c.wantStatus("the hidden tab joins last", "")
			for _, outage := range []time.Duration{time.Second, time.Minute} {
				hidden.Leave(4 * time.Second)
				time.Sleep(outage)
				hidden = c.joinWith(node, "1", away)
				c.wantStatus("it reconnects after "+outage.String(), "")
			}
			hidden.Leave(4 * time.Second)
			time.Sleep(2 * time.Second)
			c.joinWith(node, "1", time.Now().Add(-time.Second))
			c.wantStatus("it has set the same status again while offline", "1")
		})
	}
}

func TestADelayedPollDoesNotRenewItsStatus(t *testing.T) {
	inCrowd(t, 1, func(c *crowd) {
		set := time.Now()
		time.Sleep(time.Millisecond)
		c.joinWith(1, "2", time.Now())
		time.Sleep(time.Millisecond)
		for _, latency := range []time.Duration{0, statusJitter / 2, 0, 0, 2 * time.Second} {
			c.joinWith(1, "1", set.Add(latency)).Leave(15 * time.Second)
			c.wantStatus("a poll that took "+latency.String(), "2")
		}
	})
}

func TestAFreshStatusOutranksOneFromAFastClock(t *testing.T) {
	now := time.Now()
	ahead := memberStatus{at: now.Add(time.Minute).UnixNano()}
	for age, want := range map[time.Duration]bool{0: true, time.Millisecond: true, time.Hour: false} {
		var c connection
		c.set([]byte("1"), now.Add(-age), ahead, now)
		if got := c.status.at > ahead.at; got != want {
			t.Errorf("age %v: got %t, want %t", age, got, want)
		}
	}
}
