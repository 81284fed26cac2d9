// Package health judges a cluster from its status. A node puts the verdict into GET /v1/cluster, where the CLI and the
// console read it.
package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pushd/pushd/protocol"
)

const (
	// ElectionWait is how long an election may take before it is critical.
	ElectionWait       = 5 * time.Second
	electionInProgress = "leader election in progress; a quorum is up"
)

// Report is what an operator has to know of a cluster.
type Report struct {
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

	Electing bool `json:"-"` // some group has a quorum but no leader
}

// Of is [After] for a status that was requested once.
func Of(s *protocol.ClusterStatus) *Report { return After(s, 0) }

// After judges a status whose elections, if any, have lasted for a duration. If the status has a verdict, that stands, and
// only the figures are computed here.
func After(s *protocol.ClusterStatus, waited time.Duration) *Report {
	s = withoutStoppedEdges(s)
	h := &Report{Problems: append([]string{}, s.Problems...), Warnings: warningsOf(s), SplitProgress: s.SplitProgress, Nodes: len(s.Nodes), Partitions: len(s.Partitions)}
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
				h.problem("the disk of node %s is full, %s", n.Name, explainFullDisk(s, n))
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
		h.Electing = true
		h.problem("the catalog: %s", electionInProgress)
	default:
		h.Critical = true
		h.problem("the catalog has no leader; a majority of %s must be up%s", nodesOf(s.Meta.Replicas), orRecover)
	}
	h.look(s.Partitions, min(full, cmp.Or(s.Replicas, 3)), up)
	if h.Electing && waited >= ElectionWait {
		h.Critical = true
		h.problem("no leader was elected within %v although a quorum is up; check the nodes' logs and the network between them", ElectionWait)
	}
	h.MayBeLost = spare(s.Meta.Replicas, up)
	for _, part := range s.Partitions {
		h.MayBeLost = min(h.MayBeLost, spare(part.Replicas, up))
	}
	h.Healthy = len(h.Problems) == 0
	if v := s.Health; v != nil {
		h.Healthy, h.Critical, h.Problems, h.Warnings = v.Status == protocol.ClusterHealthy, v.Status == protocol.ClusterCritical, v.Problems, v.Warnings
	}
	h.Summary = h.summary(full)
	return h
}

// Verdict returns the report's part of GET /v1/cluster.
func (h *Report) Verdict() *protocol.ClusterHealth {
	return &protocol.ClusterHealth{Status: h.status(), Problems: h.Problems, Warnings: append([]string{}, h.Warnings...)}
}

func (h *Report) status() string {
	switch {
	case h.Critical:
		return protocol.ClusterCritical
	case !h.Healthy:
		return protocol.ClusterDegraded
	}
	return protocol.ClusterHealthy
}

// GrowingLog is the problem of a node whose log cannot shrink, because it keeps a damaged part of it.
func GrowingLog(node string) string {
	return "the log of node " + node + " grows until then, and deleting events frees none of it; start any node that is down before the disk is full"
}

// explainFullDisk says what a node's full disk causes, and what to do about it.
func explainFullDisk(s *protocol.ClusterStatus, n protocol.NodeStatus) string {
	if slices.Contains(s.Problems, GrowingLog(n.Name)) {
		return "so publishing fails in every partition that needs it for a quorum; start any node that is down, or add disk space"
	}
	return "so other nodes take over as leaders; add disk space, let workers finish their backlog, or delete unneeded events with 'pushctl topics rm' or 'pushctl policies set'"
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

// Describe joins the summary, the problems, a split's progress and the warnings.
func (h *Report) Describe(separator string) string {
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

func (h *Report) problem(format string, args ...any) {
	h.Problems = append(h.Problems, fmt.Sprintf(format, args...))
}

// summary says all in one line. full nodes are those that may hold events.
func (h *Report) summary(full int) string {
	tolerance := fmt.Sprintf("failure tolerance %d", h.MayBeLost)
	if h.MayBeLost == 0 && full < 3 {
		tolerance += " (needs 3 nodes)"
	}
	return fmt.Sprintf("%s: %d of %d nodes up, %s, %d of %d partitions led, %d under-replicated", h.status(), h.NodesUp, h.Nodes, tolerance, h.PartitionsLed, h.Partitions, h.UnderReplicated)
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

// hasQuorum reports whether a majority of a group's voters is up and up to date.
func hasQuorum(replicas []protocol.ReplicaStatus, up map[string]bool) bool {
	all, serving := votersOf(replicas, up)
	return serving > all/2
}

// spare is how many voters a group has up beyond the majority that it needs.
func spare(replicas []protocol.ReplicaStatus, up map[string]bool) int {
	all, serving := votersOf(replicas, up)
	return max(0, serving-all/2-1)
}

// orRecover is what else to do where there is no quorum.
const orRecover = "; if most of them are permanently lost: pushctl cluster raft recover --help"

// look adds what is wrong with partitions. Those with the same problem share a line.
func (h *Report) look(partitions []protocol.PartitionStatus, want int, up map[string]bool) {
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
			h.Electing, problem = true, electionInProgress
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
