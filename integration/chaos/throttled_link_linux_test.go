//go:build ci

package chaos

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/netns"
)

const (
	throttledFor = 40 * time.Second
	failOverIn   = 20 * time.Second
)

// startThrottledLab runs three storage nodes and an edge node.
func startThrottledLab(t *testing.T) *lab {
	t.Helper()
	l := newLab(t, 4)
	l.nodes[3].Args = append(l.nodes[3].Args, "--role", "edge")
	l.start()
	return l
}

// onlyInChaos skips a test that takes minutes. For CI, the simulation has its counterpart.
func onlyInChaos(t *testing.T) {
	t.Helper()
	if !harness.Chaos() {
		t.Skip("takes minutes; make chaos runs it")
	}
}

// topicLedBy waits until a node leads a partition, and returns a topic of that partition.
func (l *lab) topicLedBy(p *harness.Process) (topic string) {
	l.t.Helper()
	tried := 0
	p.WaitUpTo(3*time.Minute, "a partition to lead", func() error {
		tried++
		topic = fmt.Sprint("throttled.", tried%16)
		p.Store(topic, "0")
		if leader := harness.LeaderOf(l.t, l.nodes, topic); leader != p {
			return fmt.Errorf("%s leads %s", leader.Name, topic)
		}
		return nil
	})
	return topic
}

// elections returns how many elections the nodes have won.
func (l *lab) elections() (count int) {
	l.t.Helper()
	for _, p := range l.nodes {
		_, metrics := p.Ask("GET", "/metrics", "")
		for line := range strings.Lines(metrics) {
			if value, ok := strings.CutPrefix(line, "pushd_leader_changes_total "); ok {
				won, _ := strconv.Atoi(strings.TrimSpace(value))
				count += won
			}
		}
	}
	return count
}

// statusNames reports whether a problem in the status at one node begins with the name of another.
func statusNames(at, p *harness.Process) bool {
	s, err := at.Status()
	return err == nil && slices.ContainsFunc(slices.Concat(s.Problems, s.Warnings), func(text string) bool { return strings.HasPrefix(text, "node "+p.Name+" ") })
}

func TestAThrottledLeaderGivesUpItsLeaderships(t *testing.T) {
	onlyInChaos(t)
	if !netns.Inside(t) {
		return
	}
	l := startThrottledLab(t)
	for _, victim := range l.nodes[:3] {
		topic := l.topicLedBy(victim)
		before := l.elections()
		l.net.Throttle(l.hostOf(victim), throttledBits)
		requests := l.startTraffic(l.others(victim), topic)
		<-time.After(failOverIn)
		for _, p := range l.others(victim) {
			if !statusNames(p, victim) {
				t.Errorf("the status at %s does not name %s", p.Name, victim.Name)
			}
		}
		<-time.After(throttledFor - failOverIn)
		failed, last := requests.end()
		t.Logf("%s: %d elections; %d requests failed, the last from %v", victim.Name, l.elections()-before, failed, last.sent)
		if last.sent > failOverIn {
			t.Errorf("%v after %s was throttled: got %s, want success", last.sent, victim.Name, last.what)
		}
		l.net.Heal()
	}
}

// Heartbeats are lost on these links, so some elections are Raft's own. No node may add one by giving up its leaderships.
func TestNoLeaderGivesUpIfAllLinksAreThrottled(t *testing.T) {
	onlyInChaos(t)
	if !netns.Inside(t) {
		return
	}
	l := startThrottledLab(t)
	topic := l.topicLedBy(l.nodes[1])
	for _, h := range l.hosts[:3] {
		l.net.Throttle(h, throttledBits)
	}
	requests := l.startTraffic(l.nodes[3:], topic)
	<-time.After(failOverIn)
	requests.end()
	for _, p := range l.nodes {
		if strings.Contains(p.Stderr.String(), "gives up its leaderships") {
			t.Errorf("%s gave up its leaderships, although no link is faster", p.Name)
		}
	}
}

func TestAThrottledFollowerCausesNoElection(t *testing.T) {
	onlyInChaos(t)
	if !netns.Inside(t) {
		return
	}
	l := startThrottledLab(t)
	follower := l.nodes[0]
	l.topicLedBy(l.nodes[2]) // so that the leaders have spread
	topic := l.topicLedBy(l.nodes[1])
	before := l.elections()
	l.net.Throttle(l.hostOf(follower), throttledBits)
	requests := l.startTraffic(l.others(follower), topic)
	<-time.After(failOverIn)
	if failed, last := requests.end(); failed > 0 {
		t.Errorf("got %d failed requests, such as %s, want none", failed, last.what)
	}
	if got := l.elections() - before; got > 0 {
		t.Errorf("got %d elections, want none", got)
	}
}
