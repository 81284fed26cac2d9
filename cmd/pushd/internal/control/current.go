package control

import (
	"context"
	"encoding/binary"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/cmd/pushd/datadir"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// RequireCurrentCatalog returns nil if a request may be served from this node's catalog: see [broker.RequireCurrent].
func (n *Controller) RequireCurrentCatalog(ctx context.Context, what string) error {
	refusal := broker.RequireCurrent(ctx, false, what)
	if refusal == nil && n.catalog.CaughtUp() {
		n.NewestCatalog(ctx)
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, listPatience+n.DiskDelay())
	defer cancel()
	for n.catalog.Refresh(ctx) != nil {
		switch {
		case broker.Pause(ctx, retryPause):
		case n.catalog.CaughtUp():
			return refusal
		default: // a half-replayed catalog is not even a stale one
			return protocol.NoLeader.Errorf("this node has not reached the catalog's leader since it started, so its %s may be outdated; retry, or ask another node", what)
		}
	}
	return nil
}

// ReportedPositions derives the response to [broker.MethodPositions] from a node's report.
func (n *Controller) ReportedPositions(ctx context.Context, node string, req []byte) (answer []byte, err error) {
	theirs, ok := n.reportOf(ctx, node)
	if !ok {
		return nil, broker.ErrUnreachable
	}
	r := wire.NewBinaryReader(req)
	for range r.Count(maxPartitions, 1) {
		g, leads := leaderReport([]report{theirs}, datadir.GroupOf(uint16(r.Uvarint())))
		answer = wire.AppendBytes(binary.AppendUvarint(append(answer, wire.Bit(leads && g.Current)), g.Position), "")
	}
	return answer, r.Err()
}
