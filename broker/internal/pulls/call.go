package pulls

import (
	"context"
	"encoding/json"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// Operations of a Call.
const (
	OpPeek    = "peek" // which partitions the node leads, and how many events they have
	OpWake    = "wake" // from a leader: there are events for a waiting pull
	OpTake    = "take"
	OpUndo    = "undo" // the result of a take has reached no worker
	OpAck     = "ack"
	OpNack    = "nack"
	OpDead    = "dead"
	OpRelease = "release"
	OpExtend  = "extend"
	OpList    = "list"
	OpRetry   = "retry"
)

// Call is a request between the node that serves a worker and the leaders of a consumer's partitions.
type Call struct {
	Op        string        `json:"op"`
	ID        string        `json:"id"`
	Partition uint16        `json:"partition,omitempty"`
	Duration  time.Duration `json:"duration,omitempty"` // of a lease, where 0 is the consumer's; or a delay, where less than 0 is the backoff

	From  string         `json:"from,omitempty"`  // the calling node
	Watch bool           `json:"watch,omitempty"` // peek: wake the caller when there are events
	Ready map[uint16]int `json:"ready,omitempty"` // wake

	Token int64          `json:"token,omitempty"` // take, undo
	Limit int            `json:"limit,omitempty"`
	Bytes int            `json:"bytes,omitempty"`
	First bool           `json:"first,omitempty"` // the first event may exceed Bytes
	Gaps  []protocol.Gap `json:"gaps,omitempty"`  // undo

	Worker string `json:"worker,omitempty"` // take
	Error  string `json:"error,omitempty"`  // nack, dead

	State string                 `json:"state,omitempty"` // list
	Retry protocol.ConsumerRetry `json:"retry,omitzero"`

	Receipts []Receipt `json:"receipts,omitempty"`
	Again    bool      `json:"again,omitempty"` // an earlier call with these receipts may have had an effect
}

// Reply is the response to a Call.
type Reply struct {
	Ready map[uint16]int `json:"ready,omitempty"` // peek: events by partition, or StillReading or Drained

	Woken bool `json:"woken,omitempty"`
	More  bool `json:"more,omitempty"` // wake: further pulls are waiting

	Count  int            `json:"count,omitempty"` // take, retry
	Full   bool           `json:"full,omitempty"`
	Gaps   []protocol.Gap `json:"gaps,omitempty"`
	Events []byte         `json:"-"` // envelopes, each after a comma

	Listed     []protocol.ConsumerEvent `json:"listed,omitempty"`
	Partitions int                      `json:"partitions,omitempty"` // list, retry: how many the leader knows

	Codes []protocol.Code `json:"codes,omitempty"` // one per receipt; "" for success
}

// Numbers of events that say that a leader cannot tell.
const (
	StillReading = -1
	Drained      = -2
)

// Answer responds to a request that another node made through [Options.Call].
func (r *Router) Answer(ctx context.Context, req []byte) ([]byte, error) {
	var call Call
	if err := json.Unmarshal(req, &call); err != nil {
		return nil, protocol.BadRequest.Errorf("consumers: malformed request")
	}
	reply, err := r.serve(ctx, &call)
	if err != nil {
		return nil, err
	}
	head, err := json.Marshal(reply)
	return append(wire.AppendBytes(nil, head), reply.Events...), err
}

func (r *Router) serve(ctx context.Context, c *Call) (Reply, error) {
	if c.Op == OpWake {
		return r.wake(c), nil
	}
	return r.o.Serve(ctx, c)
}

// Send sends a call to a node, which may be this one.
func (r *Router) Send(ctx context.Context, node string, c *Call, timeout time.Duration) (reply Reply, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if node == r.o.Self || r.o.Call == nil {
		return r.serve(ctx, c)
	}
	req, err := json.Marshal(c)
	if err != nil {
		return reply, err
	}
	answer, err := r.o.Call(ctx, node, req)
	if err != nil {
		return reply, err
	}
	in := wire.NewBinaryReader(answer)
	err = json.Unmarshal(in.Bytes(len(answer)), &reply)
	reply.Events = in.Rest()
	return reply, err
}
