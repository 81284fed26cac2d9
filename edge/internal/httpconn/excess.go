package httpconn

import (
	"slices"

	"github.com/pushd/pushd/edge/http1"
	"github.com/pushd/pushd/edge/internal/loop"
	"github.com/pushd/pushd/edge/internal/metrics"
	"github.com/pushd/pushd/edge/limits"
	"github.com/pushd/pushd/protocol"
)

// addExcess records a connection beyond a limit. It evicts the oldest instead of the new
// one, so that silent or lingering clients cannot keep probes out.
func (s *Server) addExcess(c *loop.Conn) {
	l := c.Loop()
	s.excess = slices.DeleteFunc(s.excess, func(d loop.ID) bool { return l.Find(d) == nil })
	if len(s.excess) >= s.MaxExcess {
		for _, d := range s.excess {
			old := l.Find(d)
			if h, ok := old.Handler().(*Conn); !ok || !h.pending { // a running probe may finish
				old.Close()
				break
			}
		}
	}
	s.excess = append(s.excess, c.ID())
}

// consumeExcess handles the only request of a connection beyond a limit: it serves a probe,
// and rejects everything else.
func (c *Conn) consumeExcess(b []byte) int {
	s, limit := c.server, c.conn.Client.Exceeded
	r, _, err := http1.ParseHead(b)
	if err == nil && r == nil {
		return 0
	}
	var to Responder
	if err == nil {
		r.Close, to = true, s.Router.Responder(r)
	}
	switch {
	case to != nil:
		c.NewRequest(r, to).Refuse(s.Limiter.Refusal(limit))
	case err == nil && limit == limits.Connections && s.IsProbe(r) && !http1.HasBody(r):
		c.newExchange(r).startHandler(r)
	default:
		attempt := metrics.Attempt{Operation: protocol.OperationConnect, Transport: protocol.TransportHTTP}
		s.Metrics.Rejections.Add(attempt, s.Limiter.Refusal(limit))
		c.refuseHead(s.Limiter.Refusal(limit))
	}
	return len(b)
}
