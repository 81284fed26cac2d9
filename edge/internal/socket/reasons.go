package socket

import (
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// closeReasons says what each close code that the node sends means to an operator.
var closeReasons = map[wire.CloseCode]protocol.CloseReason{
	wire.CloseNormal:       protocol.ClosedEnded,
	wire.CloseProtocol:     protocol.ClosedProtocolError,
	wire.CloseBadData:      protocol.ClosedProtocolError,
	wire.ClosePolicy:       protocol.CloseReason(protocol.TooManyRequests),
	wire.CloseTooBig:       protocol.CloseReason(protocol.PayloadTooLarge),
	wire.CloseInternal:     protocol.CloseReason(protocol.Internal),
	wire.CloseDrain:        protocol.CloseReason(protocol.ShuttingDown),
	wire.CloseOverloaded:   protocol.CloseReason(protocol.Overloaded),
	wire.CloseTokenExpired: protocol.CloseReason(protocol.TokenExpired),
	wire.CloseTooSlow:      protocol.ClosedTooSlow,
	wire.CloseNoPong:       protocol.ClosedNoPong,
	wire.CloseBadToken:     protocol.CloseReason(protocol.BadToken),
	wire.CloseBadRequest:   protocol.CloseReason(protocol.BadRequest),
	wire.CloseDisconnected: protocol.CloseReason(protocol.Disconnected),
	wire.CloseForbidden:    protocol.CloseReason(protocol.Forbidden),
}

// CloseFor is [Socket.Close] for a code that does not tell the cause: one of the protocol's own, or one for many errors.
func (s *Socket) CloseFor(cause protocol.CloseReason, code wire.CloseCode, reason string) {
	if s.phase == open {
		s.conn().UserDisconnected(cause)
		s.sendClose(s.protocol.CloseCode(code), reason)
	}
}
