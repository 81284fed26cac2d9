package control

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pushd/pushd/cluster/placement"
	"github.com/pushd/pushd/protocol"
)

const partitionsPerCore = 2 // of all storage nodes, above which a split gets a warning

// degraded says why the cluster is not healthy enough to split, or returns "". A replica that is moving is no reason.
func (l layout) degraded(replicas int) string {
	for _, n := range l.nodes {
		if reason := l.unavailable(n); reason != "" {
			return reason
		}
	}
	for _, part := range l.parts {
		if _, led := l.leader(part.ID); !led {
			return fmt.Sprintf("partition %d has no leader", part.ID)
		}
		if have, want := len(l.serving(part.ID)), min(replicas, len(l.nodes)); have < want {
			return fmt.Sprintf("partition %d has %d of %d replicas up to date", part.ID, have, want)
		}
		for _, id := range part.Replicas {
			if mostMissing(l.replica(id, part.ID).Missing) > 0 {
				return fmt.Sprintf("the replica of partition %d on node %s lacks events", part.ID, l.name(id))
			}
		}
	}
	for _, r := range l.reports {
		if i := slices.IndexFunc(r.Foreign, func(f foreignReport) bool { return f.Listed }); i >= 0 {
			return fmt.Sprintf("node %s is listed in --join but belongs to another cluster", r.Foreign[i].Name)
		}
	}
	return ""
}

// divided returns the partitions after a split to count and before any move, with their estimated sizes.
func (l layout) divided(count int) (parts []placement.PartitionView, bytes []int64) {
	for id := range count {
		parent := l.parts[id%len(l.parts)]
		g, _ := l.leader(parent.ID)
		parts = append(parts, placement.PartitionView{ID: uint16(id), Replicas: parent.Replicas})
		bytes = append(bytes, g.Bytes/int64(count/len(l.parts)))
	}
	return parts, bytes
}

// costWarning states the cost of many more partitions than cores, or returns "". Nodes that do not report their cores
// count as the average of the others.
func (l layout) costWarning(partitions int) string {
	cores, reported := 0, 0
	for _, n := range l.nodes {
		if have := l.report(n.ID).Cores; have > 0 {
			cores, reported = cores+have, reported+1
		}
	}
	if cores = cores * len(l.nodes) / max(reported, 1); cores == 0 || partitions <= partitionsPerCore*cores {
		return ""
	}
	return fmt.Sprintf("%d partitions are too many for the %d CPU cores of the storage nodes, and a split cannot be undone. "+
		"Each partition has its own heartbeats and batches: from 3 to 48 partitions, idle CPU and CPU per batched event rise about sixfold. "+
		"Stay at %d partitions or fewer, or add nodes first", partitions, cores, partitionsPerCore*cores)
}

// plan adds the expected moves and shares to result. It returns an error if a node lacks the disk space for a second
// copy of its events, which rewriting shared segments can take, and for the replicas that move to it.
func (l layout) plan(result *protocol.SplitResult) error {
	result.Warning = l.costWarning(result.Partitions)
	parts, bytes := l.divided(result.Partitions)
	incoming := map[string]int64{}
	for _, m := range placement.Moves(l.nodes, parts, l.unfit) {
		result.Moves++
		result.MoveBytes += bytes[m.ID]
		incoming[m.To] += bytes[m.ID]
	}
	for _, part := range placement.Rebalance(l.nodes, parts, l.unfit) {
		parts[part.ID] = part
	}
	var shortages []string
	for _, n := range l.nodes {
		r := l.report(n.ID)
		extra := r.storedBytes() + incoming[n.ID]
		share := protocol.SplitNode{Name: l.name(n.ID), FreeBytes: r.Free, NeededBytes: r.MinFree + extra}
		for _, part := range parts {
			if slices.Contains(part.Replicas, n.ID) {
				share.Replicas++
				share.StoredBytes += bytes[part.ID]
			}
			if part.Replicas[0] == n.ID {
				share.Leads++
			}
		}
		result.Nodes = append(result.Nodes, share)
		if short := l.shortage(n.ID, extra); short != "" {
			shortages = append(shortages, short)
		}
	}
	if len(shortages) > 0 {
		return protocol.DiskFull.Errorf("not enough disk space to split, so nothing was changed: %s; add disk space, delete unneeded events, or add nodes and run 'pushctl partitions rebalance' first", strings.Join(shortages, "; "))
	}
	return l.checkMemoryForSplit(result.Partitions)
}
