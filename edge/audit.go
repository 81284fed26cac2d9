package edge

import (
	"cmp"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/pushd/pushd/edge/internal/httpconn"
	"github.com/pushd/pushd/edge/limits"
)

const (
	maxAuditedRefusals = 100  // per minute
	maxAuditedPath     = 1024 // bytes
)

// audit logs a finished request that may have changed the configuration or deleted data. It logs neither the query
// nor the body, which may hold secrets. A refused request has changed nothing, and any client can send many, so it is
// logged only if its client is known, and within a quota.
func (s *Server) audit(t *tracker, r *http.Request) {
	if t.route == nil || !t.route.Administers(r) {
		return
	}
	status := cmp.Or(t.status, http.StatusOK)
	anonymous := t.who == nil && (s.options.Auth != nil || t.route.Public)
	if status >= 400 && anonymous || status/100 == 4 && !s.refusals.take(time.Now()) {
		return
	}
	path := r.URL.Path
	if len(path) > maxAuditedPath {
		path = strings.ToValidUTF8(path[:maxAuditedPath], "") + "…"
	}
	attrs := []any{"method", r.Method, "path", path, "status", status, "client", s.senderOf(r)}
	switch {
	case t.who == nil:
	case t.who.IsAPIKey():
		attrs = append(attrs, "key", t.who.Subject)
	default:
		attrs = append(attrs, "sub", t.who.Subject)
	}
	s.log.Info("admin change", append(attrs, t.audited...)...)
}

// Audit adds attributes to the request's audit line. They must hold no secret.
func (t *tracker) Audit(attrs ...any) { t.audited = attrs }

// senderOf returns the IP address of a request's client, or "local" for a Unix socket.
func (s *Server) senderOf(r *http.Request) string {
	peer := limits.AddrOf(remoteAddr(r))
	if client := limits.ClientOf(r.Context()); client != nil {
		peer = cmp.Or(limits.AddrOf(client.Addr), peer, client.Key) // a socket that was reset has no peer
	}
	return httpconn.AddressText(s.limiter.Sender(peer, r.Header))
}

// refusalQuota admits maxAuditedRefusals in a minute.
type refusalQuota struct {
	mu    sync.Mutex // guards what follows
	since time.Time
	taken int
}

func (q *refusalQuota) take(now time.Time) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if now.Sub(q.since) >= time.Minute {
		q.since, q.taken = now, 0
	}
	q.taken++
	return q.taken <= maxAuditedRefusals
}
