package api

import (
	"bytes"
	"context"
	"net/http"
	"strconv"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// Cluster reports the state of the cluster and changes it.
type Cluster interface {
	Status(ctx context.Context) protocol.ClusterStatus
	Change(ctx context.Context, c protocol.ClusterChange) (protocol.ClusterChanged, error)
	Split(ctx context.Context, q protocol.SplitRequest) (protocol.SplitResult, error)
}

type clusterAPI struct{ Cluster }

// ClusterRoutes returns the routes below /v1/cluster.
func ClusterRoutes(c Cluster) []Route {
	a := clusterAPI{c}
	return []Route{
		{Path: "/v1/cluster", AdminTopic: "$cluster", Methods: On(http.MethodGet, a.status), Options: Takes(http.MethodGet)},
		{
			Path: "/v1/cluster/leave", AdminTopic: "$cluster", Methods: a.change(protocol.LeaveCluster),
			Options: map[string]Options{http.MethodPost: {Refused: []string{"node"}}},
		},
		{
			Path: "/v1/cluster/rebalance", AdminTopic: "$cluster", Methods: a.change(protocol.Rebalance),
			Options: map[string]Options{http.MethodPost: {Refused: []string{"node", "partition", "partitions"}}},
		},
		{
			Path: "/v1/cluster/split", AdminTopic: "$cluster", Methods: On(http.MethodPost, a.split),
			Options: TakesBody(http.MethodPost, fieldsOf[protocol.SplitRequest]()...),
		},
		{Path: "/v1/cluster/nodes/{node}/remove", AdminTopic: "$cluster", Methods: a.change(protocol.RemoveNode), Options: TakesBody(http.MethodPost, "force")},
		{
			Path: "/v1/cluster/partitions/{partition}/transfer", AdminTopic: "$cluster", Methods: a.change(protocol.TransferLeader),
			Options: TakesBody(http.MethodPost, "to"),
		},
		{
			Path: "/v1/cluster/partitions/{partition}/move", AdminTopic: "$cluster", Methods: a.change(protocol.MoveReplica),
			Options: TakesBody(http.MethodPost, "from", "to"),
		},
		{
			Path: "/v1/cluster/partitions/{partition}/repair", AdminTopic: "$cluster", Methods: a.change(protocol.RepairPartition),
			Options: TakesBody(http.MethodPost, "force"),
		},
	}
}

// status answers GET /v1/cluster.
func (a clusterAPI) status(w http.ResponseWriter, r *http.Request) error {
	return WriteJSON(w, http.StatusOK, a.Status(r.Context()))
}

// change answers POST /v1/cluster/…. The status is 202, because the change happens
// after the answer.
func (a clusterAPI) change(kind protocol.ChangeKind) map[string]Handler {
	return On(http.MethodPost, func(w http.ResponseWriter, r *http.Request) error {
		body, err := readBody(w, r, maxChangeBody)
		if err != nil {
			return err
		}
		change, err := parseChange(kind, body, r)
		if err != nil {
			return err
		}
		changed, err := a.Change(r.Context(), change)
		if err != nil {
			return err
		}
		return WriteJSON(w, http.StatusAccepted, changed)
	})
}

// parseChange reads a change from the path and the body. The body may be empty.
func parseChange(kind protocol.ChangeKind, body []byte, r *http.Request) (c protocol.ClusterChange, err error) {
	if len(bytes.TrimSpace(body)) > 0 {
		if err := decodeStrict(body, &c, "the body", `{"from":"n1","to":"n2"} or {"force":true}`); err != nil {
			return c, err
		}
	}
	given := c
	c.Kind, c.Node, c.Partition = kind, r.PathValue("node"), 0
	if text := r.PathValue("partition"); text != "" {
		id, err := strconv.ParseUint(text, 10, 16)
		if err != nil {
			return c, protocol.BadRequest.Errorf("partition %s: must be its number, from 0", protocol.Quote(text))
		}
		c.Partition = uint16(id)
	}
	if given.Kind != "" && given.Kind != c.Kind || given.Node != "" && given.Node != c.Node || given.Partition != 0 && given.Partition != c.Partition {
		return c, protocol.BadRequest.Errorf("the path decides what changes, and the body names something else; remove kind, node and partition from it")
	}
	if kind == protocol.RemoveNode && (c.From != "" || c.To != "") {
		return c, protocol.BadRequest.Errorf(`the cluster chooses where a removed node's replicas go; the body must be empty or {"force":true}`)
	}
	if kind == protocol.RepairPartition && (c.From != "" || c.To != "") {
		return c, protocol.BadRequest.Errorf(`a repair chooses its own source and targets; the body must be empty or {"force":true}`)
	}
	if kind == protocol.TransferLeader && c.To == "" || kind == protocol.MoveReplica && (c.To == "" || c.From == "") {
		return c, protocol.BadRequest.Errorf(`name the nodes in the body: {"to":"n2"} for a transfer, {"from":"n1","to":"n2"} for a move`)
	}
	return c, nil
}

// Restore answers POST /v1/cluster/restore?id=N. The body has events of a snapshot
// file, in their order. All requests of one restore have the same id, so that a
// request can be repeated without storing its events twice.
func (a *Publishing) Restore(w http.ResponseWriter, r *http.Request) error {
	id, err := strconv.ParseUint(r.URL.Query().Get("id"), 10, 64)
	if err != nil || id == 0 {
		return protocol.BadRequest.Errorf("id is missing: a number above 0, the same for all requests of one restore, and used by no other")
	}
	body, err := readBody(w, r, maxRestoreBody)
	if err != nil {
		return err
	}
	events, err := a.snapshotEvents(body)
	if err != nil {
		return err
	}
	result, err := a.Broker.Restore(r.Context(), id, events)
	if err != nil {
		return err
	}
	return WriteJSON(w, http.StatusOK, result)
}

// snapshotEvents decodes and checks the events.
func (a *Publishing) snapshotEvents(body []byte) (events []protocol.Event, err error) {
	for len(body) > 0 {
		p, n, err := wire.NextSnapshotPart(body)
		if err == nil && (n == 0 || p.Event == nil) {
			err = wire.ErrSnapshot
		}
		if err != nil {
			return nil, protocol.BadRequest.Errorf("event %d of the body: %v", len(events)+1, err)
		}
		if p.Event.Offset == 0 || p.Event.Offset > 1<<62 || p.Event.Time <= 0 {
			return nil, protocol.BadRequest.Errorf("event %d of the body has no offset or no time", len(events)+1)
		}
		if err := wire.CheckRestoredEvent(p.Event); err != nil {
			return nil, err
		}
		if len(events) == protocol.MaxBatchEvents {
			return nil, protocol.PayloadTooLarge.Errorf("more than %d events in one request", protocol.MaxBatchEvents)
		}
		events, body = append(events, *p.Event), body[n:]
	}
	return events, nil
}
