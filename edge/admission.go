package edge

import (
	"context"

	"github.com/pushd/pushd/edge/internal/admission"
	"github.com/pushd/pushd/protocol"
)

// admitToken is [auth.Auth.Admit].
func (s *Server) admitToken(ctx context.Context) (leave func(), err error) {
	leave, err = s.gate.Enter(ctx, admission.TokenWork(ctx))
	if err != nil {
		return nil, protocol.Overloaded.Errorf("the token was not checked: %v; retry later, or use another node", err)
	}
	return leave, nil
}

// waitingBytes is the memory of clients that wait at the gate. They leave an eighth of the connections to new
// clients. A smaller room saves nothing: whoever is refused reconnects.
func (s *Server) waitingBytes() int {
	limit := s.loops.Memory.Share(waitingShare, maxWaitingBytes)
	if n := s.options.Limits.Connections; n > 0 && n-n/8 < limit/admission.WaiterBytes {
		limit = (n - n/8) * admission.WaiterBytes
	}
	return max(limit, minWaitingBytes)
}
