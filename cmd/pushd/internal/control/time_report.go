package control

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pushd/pushd/cmd/pushd/internal/clock"
	"github.com/pushd/pushd/protocol"
)

// missing returns why the node may not open its partitions yet, or nil.
func (k *timekeeper) missing() error {
	if k.n.clock.State() != clock.Unknown {
		return nil
	}
	text := "this node does not know the cluster's time yet"
	if reason := k.waiting.Load(); reason != nil {
		text += ": " + *reason
	}
	return errors.New(text)
}

// problems asks all nodes for their clocks, and describes what is wrong with them.
func (k *timekeeper) problems(ctx context.Context) (list []string) {
	readings := k.readAll(ctx, statusTimeout, k.others())
	reason := k.waiting.Load()
	switch readings[0].State {
	case clock.Known:
		if by, left := k.n.clock.Pending(); by > 0 && k.anyStorageAhead(readings) {
			list = append(list, fmt.Sprintf("most clocks have jumped %v ahead; the cluster's time follows in %v, and events then expire by the new time. "+
				"If that time is wrong, correct the clocks first; to accept it now, stop all nodes and then start them", by.Round(time.Second), left.Round(time.Second)))
		}
		for _, r := range k.skewed(readings) {
			list = append(list, fmt.Sprintf("the clock of node %s is %s the cluster's time; synchronize it, for example with NTP", r.Node, describeOffset(k.n.clock.Offset(r))))
		}
	case clock.Provisional:
		if reason != nil {
			list = append(list, fmt.Sprintf("node %s uses an unconfirmed time: %s", k.n.cfg.NodeName, *reason))
		}
	default:
		if reason != nil {
			list = append(list, fmt.Sprintf("node %s leads nothing until it knows the cluster's time: %s", k.n.cfg.NodeName, *reason))
		}
	}
	return list
}

// anyStorageAhead reports whether a step that the last comparison found may still be there.
func (k *timekeeper) anyStorageAhead(readings []clock.Reading) bool {
	return slices.ContainsFunc(readings, func(r clock.Reading) bool { return r.Storage && k.n.clock.Offset(r) > clock.Tolerance })
}

// skewed returns the readings whose wall clocks are off, by name.
func (k *timekeeper) skewed(readings []clock.Reading) []clock.Reading {
	list := slices.DeleteFunc(slices.Clone(readings), func(r clock.Reading) bool { return k.n.clock.Offset(r).Abs() <= clock.Tolerance })
	slices.SortFunc(list, func(a, b clock.Reading) int { return strings.Compare(a.Node, b.Node) })
	return list
}

// logSkew logs the clocks that are off whenever their set changes.
func (k *timekeeper) logSkew(readings []clock.Reading) {
	skewed, subject := k.skewed(readings), ""
	for _, r := range skewed {
		subject += r.Node + " "
	}
	if subject == k.logged {
		return
	}
	k.logged = subject
	for _, r := range skewed {
		k.n.log.Warn("a node's clock differs from the cluster's time; synchronize it", "node", r.Node, "difference", describeOffset(k.n.clock.Offset(r))+" the cluster's time")
	}
}

// describeWait says why the readings, of which the first is this node's, give no majority.
func describeWait(c *clock.Clock, readings []clock.Reading, storageNodes int) string {
	own, reached := readings[0], []string{}
	var differences []string
	for _, r := range readings {
		if !r.Storage {
			continue
		}
		reached = append(reached, r.Node)
		if offset := c.Offset(r) - c.Offset(own); offset.Abs() >= time.Second {
			differences = append(differences, fmt.Sprintf("the clock of %s is %s that of %s", r.Node, describeOffset(offset), own.Node))
		}
	}
	slices.Sort(reached)
	text := fmt.Sprintf("the clocks of %d of %d storage nodes must agree within %v, and it reaches %s", storageNodes/2+1, storageNodes, clock.Tolerance, cmp.Or(strings.Join(reached, ", "), "none"))
	if len(differences) == 0 {
		return text + startOthers
	}
	return text + "; " + strings.Join(differences, ", ") + "; synchronize the clocks, or start more nodes"
}

func describeOffset(ahead time.Duration) string {
	if ahead < 0 {
		return fmt.Sprint(-ahead.Round(time.Second), " behind")
	}
	return fmt.Sprint(ahead.Round(time.Second), " ahead of")
}

// logAhead returns how far the time in this node's logs is ahead of the cluster's, or 0 if that is within the tolerance.
// A log's time never goes back, so it stays ahead after a leader has run with a fast clock.
func (n *Controller) logAhead() (ahead time.Duration) {
	if n.clock.State() == clock.Unknown {
		return 0
	}
	for _, p := range n.groups.ids() {
		ahead = max(ahead, n.broker.LogTime(p).Sub(n.clock.Now()))
	}
	if ahead <= clock.Tolerance {
		return 0
	}
	return ahead
}

const logAheadEffect = "until the clock catches up, new events get that later time and max_age removes nothing"

// watchLogTime logs when the time in this node's logs gets ahead of the cluster's. It takes and returns whether it is.
func (n *Controller) watchLogTime(was bool) bool {
	ahead := n.logAhead()
	if ahead > 0 && !was {
		n.log.Warn("the log is ahead of the clock; "+logAheadEffect, "difference", ahead.Round(time.Second).String())
	}
	return ahead > 0
}

// adviseLogTime warns if any node's log is ahead of the cluster's time.
func adviseLogTime(s *protocol.ClusterStatus, reports []report) {
	var ahead time.Duration
	for _, r := range reports {
		ahead = max(ahead, r.LogAhead)
	}
	if ahead > 0 {
		s.Warnings = append(s.Warnings, fmt.Sprintf("the log is ahead of the clock by %v, because a clock is or was wrong; %s", ahead.Round(time.Second), logAheadEffect))
	}
}
