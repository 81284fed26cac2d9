package query

import (
	"cmp"
	"math"
	"strconv"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/protocol"
)

// SetBefore makes the query read one page backward from an offset or "latest". epoch is 0 for any.
func (q *Query) SetBefore(before string, epoch uint64) error {
	offset, err := strconv.ParseUint(before, 10, 64)
	switch {
	case q.After != "":
		return protocol.BadRequest.Errorf("before and after exclude each other; before reads older events, after reads newer ones")
	case len(q.Selectors) != 1 || q.Selectors[0].Pattern():
		return protocol.BadRequest.Errorf("before requires exactly one topic and no pattern, because each topic has its own offsets")
	case before == "latest":
		offset = math.MaxUint64
	case err != nil:
		return protocol.BadRequest.Errorf("before=%s: must be an event's offset such as 41, or latest; cursors work only with after", protocol.Quote(before))
	}
	q.Before = &broker.Boundary{Offset: offset, Epoch: epoch}
	return nil
}

func errBeforeWaits() error {
	return protocol.BadRequest.Errorf("before returns one page and cannot wait or stream; use a plain GET, or the WebSocket command history")
}

// parseBefore parses the parameters before and epoch.
func (q *Query) parseBefore() error {
	if !q.Values.Has("before") || q.Values.Get("before") == "" && q.After != "" {
		return nil
	}
	if q.Values.Get("wait") != "" {
		return errBeforeWaits()
	}
	epoch, err := strconv.ParseUint(cmp.Or(q.Values.Get("epoch"), "0"), 10, 64)
	if err != nil {
		return protocol.BadRequest.Errorf("epoch=%s: must be the number in an event's epoch field", protocol.Quote(q.Values.Get("epoch")))
	}
	return q.SetBefore(q.Values.Get("before"), epoch)
}
