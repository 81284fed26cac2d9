package control

import (
	"context"
	"encoding/binary"
	"encoding/json"

	"github.com/pushd/pushd/cluster/peer"
	"github.com/pushd/pushd/protocol/internode"
)

// The methods of the peer link that this package serves.
const (
	methodReport     = internode.Report
	methodRelease    = internode.Release
	methodCatalog    = internode.Catalog
	methodChange     = internode.Change
	methodRemoved    = internode.RemovedNode
	methodSilence    = internode.Silence
	methodDraining   = internode.Draining
	methodSucceed    = internode.Succeed
	methodClock      = internode.Clock
	methodCatalogEnd = internode.CatalogEnd
	methodRepair     = internode.Repair
	methodSeed       = internode.Seed
	methodFloor      = internode.Floor
	methodReach      = internode.Reach
)

// Handlers returns the requests of other nodes that the controller serves, by method.
func (n *Controller) Handlers() map[uint8]peer.Handler {
	return map[uint8]peer.Handler{
		methodReport: n.serveReport,
		methodRelease: func(ctx context.Context, from string, req []byte) ([]byte, error) {
			return nil, n.release(ctx, from, req)
		},
		methodClock:   n.time.serve,
		methodFloor:   n.serveFloor,
		methodReach:   n.reach.serve,
		methodSeed:    n.seeder.serve,
		methodRepair:  n.repairer.serve,
		methodRemoved: func(context.Context, string, []byte) ([]byte, error) { return nil, n.removed() },
		methodSilence: func(_ context.Context, _ string, req []byte) ([]byte, error) {
			silent, known := n.store().Silence(string(req))
			return json.Marshal(silence{silent, known})
		},
		methodDraining: func(_ context.Context, from string, req []byte) ([]byte, error) {
			if peer, ok := n.gossip.Node(from); ok {
				n.noteDraining(peer, req)
			}
			return nil, nil
		},
		methodSucceed: func(_ context.Context, _ string, req []byte) ([]byte, error) {
			n.succeed(string(req))
			return nil, nil
		},
		methodCatalogEnd: func(ctx context.Context, _ string, _ []byte) ([]byte, error) {
			if err := n.catalogGroup().Confirm(ctx); err != nil {
				return nil, err
			}
			return binary.LittleEndian.AppendUint64(nil, n.catalogGroup().Applied()), nil
		},
		methodCatalog: func(ctx context.Context, _ string, req []byte) ([]byte, error) {
			return n.catalogLeader.answer(ctx, methodCatalog, req)
		},
		methodChange: func(ctx context.Context, _ string, req []byte) ([]byte, error) {
			return n.catalogLeader.answer(ctx, methodChange, req)
		},
	}
}
