package node

import (
	"context"
	"encoding/binary"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/webhook"
	"github.com/pushd/pushd/cmd/pushd/datadir"
	"github.com/pushd/pushd/internal/internode"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// requireCurrentCatalog returns nil if a list may be served from this node's catalog: see [broker.RequireCurrent].
func (m *membership) requireCurrentCatalog(ctx context.Context, what string) error {
	refusal := broker.RequireCurrent(ctx, false, what)
	if refusal == nil && m.catalog.CaughtUp() {
		m.newestCatalog(ctx)
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, listPatience)
	defer cancel()
	for !m.refreshCatalog(ctx) {
		switch {
		case broker.Pause(ctx, retryPause):
		case m.catalog.CaughtUp():
			return refusal
		default: // a half-replayed catalog is not even a stale one
			return protocol.NoLeader.Errorf("this node has not reached the catalog's leader since it started, so its %s may be outdated; retry, or ask another node", what)
		}
	}
	return nil
}

// refreshCatalog asks the catalog's leader once. The attempt is limited, because a frozen leader never responds.
func (m *membership) refreshCatalog(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	return m.catalog.Refresh(ctx) == nil
}

// currentWebhooks lists webhooks only from a current catalog.
type currentWebhooks struct {
	webhook.Registry
	n *Node
}

func (w currentWebhooks) List(ctx context.Context, after string, limit int) (protocol.WebhookList, error) {
	return w.Select(ctx, protocol.WebhookQuery{After: after, Limit: limit})
}

func (w currentWebhooks) Select(ctx context.Context, q protocol.WebhookQuery) (protocol.WebhookList, error) {
	if err := w.n.requireCurrentCatalog(ctx, "webhooks"); err != nil {
		return protocol.WebhookList{}, err
	}
	return w.Registry.Select(ctx, q)
}

func (w currentWebhooks) Export(ctx context.Context, q protocol.WebhookQuery, secrets bool) (protocol.WebhookBackupList, error) {
	if err := w.n.requireCurrentCatalog(ctx, "webhooks"); err != nil {
		return protocol.WebhookBackupList{}, err
	}
	return w.Registry.Export(ctx, q, secrets)
}

// currentConsumers describes consumers only from a current catalog.
type currentConsumers struct {
	webhook.Consumers
	n *Node
}

func (c currentConsumers) Get(ctx context.Context, name string) (protocol.Consumer, error) {
	if err := c.n.requireCurrentCatalog(ctx, "consumers"); err != nil {
		return protocol.Consumer{}, err
	}
	return c.Consumers.Get(ctx, name)
}

func (c currentConsumers) List(ctx context.Context, after string, limit int) (protocol.ConsumerList, error) {
	if err := c.n.requireCurrentCatalog(ctx, "consumers"); err != nil {
		return protocol.ConsumerList{}, err
	}
	return c.Consumers.List(ctx, after, limit)
}

func (c currentConsumers) Export(ctx context.Context, after string, limit int) (protocol.ConsumerBackupList, error) {
	if err := c.n.requireCurrentCatalog(ctx, "consumers"); err != nil {
		return protocol.ConsumerBackupList{}, err
	}
	return c.Consumers.Export(ctx, after, limit)
}

// reportedPositions answers [broker.MethodPositions] for nodes of the first release, which lack it, from their reports.
type reportedPositions struct {
	brokerPeers
	n *Node
}

func (p reportedPositions) Call(ctx context.Context, node string, method uint8, req []byte) (answer []byte, err error) {
	if method != broker.MethodPositions {
		return p.brokerPeers.Call(ctx, node, method, req)
	}
	if other, known := p.n.gossip.Node(node); !known || internode.LeaderPositions.In(other.Protocols.Max) {
		return p.brokerPeers.Call(ctx, node, method, req)
	}
	theirs, ok := p.n.reportOf(ctx, node)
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
