package client

import (
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/sleep"
)

// A proxy may refuse WebSockets, or hold back event streams. A subscription whose
// transport was not chosen then uses the next one, from the same cursor. Meanwhile
// it tries the better ones from time to time, beside the connection in use.

// isBlocked reports whether a failure may be that of the transport and not of the
// server: it has brought nothing, at any server.
func (s *Subscription) isBlocked(err error) bool {
	if f, ok := errors.AsType[*foreignAnswer](err); ok && f.retryAfter > 0 || errors.Is(err, ErrNoToken) {
		return false
	}
	switch protocol.CodeOf(err) {
	case protocol.Disconnected, protocol.Overloaded: // pushd itself has responded
		return false
	}
	return s.options.Transport == "" && !s.works && !errors.Is(err, ErrEnded) && (final(err) || s.failures%len(s.client.servers) == 0)
}

// tolerateStall records an attempt that has timed out, and reports whether it is too early
// to suspect the transport. If a WebSocket has worked, the likely cause is a reconnect
// storm, to which a fallback would add handshakes.
func (s *Subscription) tolerateStall(err error) bool {
	if s.works || s.via != WebSocket || !s.socketWorked {
		return false
	}
	if failure, ok := errors.AsType[net.Error](err); !ok || !failure.Timeout() {
		return false
	}
	if s.stalledAt.IsZero() {
		s.stalledAt = time.Now()
	}
	return time.Since(s.stalledAt) < stallGrace
}

// descend uses the next transport from now on, if there is one.
func (s *Subscription) descend() {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := slices.Index(transports, s.via) + 1
	if next == len(transports) || s.closed {
		return
	}
	s.transport = transports[next]
	if s.stopClimb == nil {
		ctx, cancel := context.WithCancel(context.Background())
		s.stopClimb = cancel
		s.climber.Go(func() {
			defer cancel()
			s.climb(ctx)
		})
	}
}

// climb tries better transports until the best one works, or ctx ends. An overloaded
// cluster makes many clients fall back together, so their pauses have jitter.
func (s *Subscription) climb(ctx context.Context) {
	for pause := 2 * s.client.options.PingInterval; sleep.For(ctx, jitter(2*pause)); pause = min(2*pause, longestClimb) {
		s.mu.Lock()
		level := slices.Index(transports, s.transport)
		s.mu.Unlock()
		for _, t := range transports[:level] {
			if !s.probe(ctx, t) {
				continue
			}
			if s.ascend(t) {
				return
			}
			break
		}
	}
}

// probe reports whether a transport gets through. For long polls that takes as long
// as one of them waits.
func (s *Subscription) probe(ctx context.Context, t Transport) bool {
	ctx, cancel := context.WithTimeout(ctx, s.client.silence())
	defer cancel()
	o := SubscribeOptions{Topics: s.options.Topics, Transport: t}
	p := &Subscription{client: s.client, options: o, cursor: "latest", via: t, server: s.client.Server()}
	source, err := p.connect(ctx)
	if err != nil {
		return false
	}
	defer source.close()
	for {
		if b, err := source.next(ctx); err != nil || !b.probing {
			return err == nil
		}
	}
}

// ascend uses a better transport from now on. It returns true if none is better.
func (s *Subscription) ascend(t Transport) (best bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.transport = t
	if s.interrupt != nil {
		s.interrupt()
	}
	if best = t == transports[0]; best {
		s.stopClimb = nil
	}
	return best
}
