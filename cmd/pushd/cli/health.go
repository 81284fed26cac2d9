package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pushd/pushd/protocol"
)

// health is what an operator has to know of a cluster.
type health struct {
	Healthy         bool     `json:"healthy"`  // all partitions can be written to, and all nodes are up
	Critical        bool     `json:"critical"` // some partition, or the catalog, cannot elect a leader
	Summary         string   `json:"summary"`
	Problems        []string `json:"problems"`
	Warnings        []string `json:"warnings,omitempty"` // advice that does not affect Healthy
	SplitProgress   string   `json:"split_progress,omitempty"`
	Nodes           int      `json:"nodes"`
	NodesUp         int      `json:"nodes_up"`
	Partitions      int      `json:"partitions"`
	PartitionsLed   int      `json:"partitions_led"`
	UnderReplicated int      `json:"under_replicated"` // partitions that lack voters
	MayBeLost       int      `json:"may_be_lost"`      // nodes, whichever they are, without which all partitions would still take events

	electing bool // some group has a quorum but no leader
}

func healthOf(s *protocol.ClusterStatus) *health { return healthAfter(s, 0) }

// healthAfter judges a status whose elections, if any, have lasted for a duration.
func healthAfter(s *protocol.ClusterStatus, waited time.Duration) *health {
	h := &health{Problems: append([]string{}, s.Problems...), Warnings: warningsOf(s), SplitProgress: s.SplitProgress, Nodes: len(s.Nodes), Partitions: len(s.Partitions)}
	full, crowded, room, up := 0, 0, 0, map[string]bool{}
	for _, n := range s.Nodes {
		if n.Role != "edge" {
			full++
		}
		if n.State == "alive" || n.State == "draining" {
			h.NodesUp++
			up[n.Name] = true
			if n.Leaving {
				h.problem("node %s is being removed; do not stop it before it exits on its own", n.Name)
			}
			switch {
			case n.DiskFull:
				crowded++
				h.problem("the disk of node %s is full, so other nodes take over as leaders; free some space or reduce retention: pushctl policies --help", n.Name)
			case n.Role != "edge":
				room++
			}
			continue
		}
		h.problem("node %s %s", n.Name, explainAbsence(s, n))
	}
	if len(s.Partitions) == 0 {
		h.Critical = true
		h.problem("the queried node has not loaded the catalog yet; for the reason: pushctl check node")
	}
	if crowded > 0 && room == 0 {
		h.Critical = true
		h.problem("no node has room on its disk, so publishing is rejected everywhere")
	}
	switch {
	case s.Meta.Leader != "" || len(s.Meta.Replicas) == 0:
	case hasQuorum(s.Meta.Replicas, up):
		h.electing = true
		h.problem("the catalog: %s", electionInProgress)
	default:
		h.Critical = true
		h.problem("the catalog has no leader; a majority of %s must be up%s", nodesOf(s.Meta.Replicas), orRecover)
	}
	h.look(s.Partitions, min(full, cmp.Or(s.Replicas, 3)), up)
	if h.electing && waited >= electionWait {
		h.Critical = true
		h.problem("no leader was elected within %v although a quorum is up; check the nodes' logs and the network between them", electionWait)
	}
	h.MayBeLost = spare(s.Meta.Replicas, up)
	for _, part := range s.Partitions {
		h.MayBeLost = min(h.MayBeLost, spare(part.Replicas, up))
	}
	h.Healthy = len(h.Problems) == 0
	h.Summary = h.summary(full)
	return h
}

// explainAbsence says why a node is not up, and what to do about it.
func explainAbsence(s *protocol.ClusterStatus, n protocol.NodeStatus) string {
	text := "is down or can't be reached; start it, or check its log if it is running"
	switch {
	case n.Leaving:
		return "is down and is being removed; other nodes take over its replicas"
	case slices.ContainsFunc(s.Nodes, func(other protocol.NodeStatus) bool { return other.Name == n.Name && other.State == "alive" }):
		return "was restarted with an empty data directory and has lost its replicas"
	case n.State == "left":
		text = "was shut down; start it again"
	}
	if s.Meta.Leader != "" { // otherwise no node can be removed
		text += "; to remove it permanently: pushctl cluster rm " + n.Name
	}
	return text
}

// describe joins the summary, the problems, a split's progress and the warnings.
func (h *health) describe(separator string) string {
	lines := append([]string{h.Summary}, h.Problems...)
	if h.SplitProgress != "" {
		lines = append(lines, h.SplitProgress)
	}
	for _, warning := range h.Warnings {
		lines = append(lines, "warning: "+warning)
	}
	return strings.Join(lines, separator)
}

// warningsOf returns the warnings about the cluster, then those about each node's settings.
func warningsOf(s *protocol.ClusterStatus) (all []string) {
	all = append(all, s.Warnings...)
	for _, n := range s.Nodes {
		for _, warning := range n.Warnings {
			all = append(all, "node "+n.Name+": "+warning)
		}
	}
	return all
}

func (h *health) problem(format string, args ...any) {
	h.Problems = append(h.Problems, fmt.Sprintf(format, args...))
}

// summary says all in one line. full nodes are those that may hold events.
func (h *health) summary(full int) string {
	word := "healthy"
	switch {
	case h.Critical:
		word = "critical"
	case !h.Healthy:
		word = "degraded"
	}
	tolerance := fmt.Sprintf("failure tolerance %d", h.MayBeLost)
	if h.MayBeLost == 0 && full < 3 {
		tolerance += " (needs 3 nodes)"
	}
	return fmt.Sprintf("%s: %d of %d nodes up, %s, %d of %d partitions led, %d under-replicated", word, h.NodesUp, h.Nodes, tolerance, h.PartitionsLed, h.Partitions, h.UnderReplicated)
}

// votersOf returns how many voters a group has, and how many of them are up and up to date.
func votersOf(replicas []protocol.ReplicaStatus, up map[string]bool) (all, serving int) {
	for _, r := range replicas {
		if r.Voter {
			all++
			if r.Current && up[r.Node] {
				serving++
			}
		}
	}
	return all, serving
}

// spare is how many voters a group has up beyond the majority that it needs.
func spare(replicas []protocol.ReplicaStatus, up map[string]bool) int {
	all, serving := votersOf(replicas, up)
	return max(0, serving-all/2-1)
}

// orRecover is what else to do where there is no quorum.
const orRecover = "; if most of them are permanently lost: pushctl cluster raft recover --help"

// look adds what is wrong with partitions. Those with the same problem share a line.
func (h *health) look(partitions []protocol.PartitionStatus, want int, up map[string]bool) {
	var problems []string
	having := map[string][]string{}
	for _, part := range partitions {
		_, votes := votersOf(part.Replicas, up)
		if votes < want {
			h.UnderReplicated++
		}
		var problem string
		switch {
		case part.Leader == "" && hasQuorum(part.Replicas, up):
			h.electing, problem = true, electionInProgress
		case part.Leader == "":
			h.Critical = true
			problem = fmt.Sprintf("no leader, so publishing fails; a majority of %s must be up%s", nodesOf(part.Replicas), orRecover)
		case votes < want:
			problem = fmt.Sprintf("%d of %d replicas up to date", votes, want)
		}
		if part.Leader != "" {
			h.PartitionsLed++
		}
		if problem == "" {
			continue
		}
		if having[problem] == nil {
			problems = append(problems, problem)
		}
		having[problem] = append(having[problem], fmt.Sprint(part.ID))
	}
	for _, problem := range problems {
		word := "partitions"
		if len(having[problem]) == 1 {
			word = "partition"
		}
		h.problem("%s %s: %s", word, strings.Join(having[problem], ", "), problem)
	}
}

func nodesOf(replicas []protocol.ReplicaStatus) string {
	var names []string
	for _, r := range replicas {
		if r.Voter {
			names = append(names, r.Node)
		}
	}
	return strings.Join(names, ", ")
}

// missingEvents returns how many events are yet to be copied to replicas that are new or were away.
func missingEvents(s *protocol.ClusterStatus) (n uint64) {
	for _, part := range s.Partitions {
		var newest uint64
		for _, r := range part.Replicas {
			newest = max(newest, r.Position)
		}
		for _, r := range part.Replicas {
			if !r.Current {
				n += newest - r.Position
			}
		}
	}
	return n
}
