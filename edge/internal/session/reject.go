package session

import (
	"cmp"

	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/edge/auth"
	"github.com/pushd/pushd/edge/internal/metrics"
	"github.com/pushd/pushd/edge/limits"
	"github.com/pushd/pushd/protocol"
)

// Reject adds a refused command to the node's list of rejections. topic may be empty or invalid.
// A socket does this itself for the errors in its notices.
func (s *Session) Reject(op protocol.Operation, topic string, err error) {
	if !s.Active() {
		return
	}
	a := metrics.Attempt{Operation: op, Transport: s.Kind(), Topic: topic, Addr: limits.AddrOf(s.conn.Addr())}
	if s.principal != nil { // without authentication, clients name themselves
		a.Sub, a.RefusedToken = cmp.Or(s.ClientName(), auth.SubjectOf(err)), auth.SubjectOf(err) != ""
	}
	s.hub.Metrics.Rejections.Add(a, api.ErrorOf(err))
}

// RejectRead is Reject for a read of several topics. It does nothing if err is nil.
func (s *Session) RejectRead(topics []protocol.Selector, err error) {
	if err != nil {
		s.Reject(protocol.OperationSubscribe, metrics.Culprit(topics, api.ErrorOf(err)), err)
	}
}
