package edge

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/edge/internal/session"
	"github.com/pushd/pushd/protocol"
)

// livez answers that the process is alive.
func livez(w http.ResponseWriter, _ *http.Request) error {
	return api.WriteJSON(w, http.StatusOK, map[string]string{"status": "live"})
}

// readyz answers GET /readyz: whether the node can serve clients. With ?verbose it
// lists everything that is missing, one line each.
func (s *Server) readyz(w http.ResponseWriter, r *http.Request) error {
	var missing error
	switch {
	case s.draining.Err() != nil:
		missing = session.ErrDraining()
	case s.options.Health != nil:
		missing = s.options.Health.ReadyFor(r)
	}
	// An unavailable issuer affects every node alike, so it must not take nodes out of
	// the load balancer: API keys and other tokens still work.
	if err := s.options.Auth.KeysError(); err != nil && missing == nil && r.URL.Query().Has("verbose") {
		return writeHealth(w, r, "ready\nwarning: "+err.Error(), nil)
	}
	return writeHealth(w, r, "ready", missing)
}

// startupz answers GET /startupz: whether the node has been ready once since it
// started.
func (s *Server) startupz(w http.ResponseWriter, r *http.Request) error {
	var missing error
	if s.options.Health != nil {
		missing = s.options.Health.Started()
	}
	return writeHealth(w, r, "started", missing)
}

// writeHealth answers a probe. missing is nil, or one or several joined errors.
func writeHealth(w http.ResponseWriter, r *http.Request, good string, missing error) error {
	if r.URL.Query().Has("verbose") {
		status, text := http.StatusOK, good
		if missing != nil {
			status, text = http.StatusServiceUnavailable, missing.Error()
			w.Header().Set("Retry-After", "1")
		}
		w.Header().Set("Cache-Control", "no-store")
		api.WriteBody(w, status, "text/plain; charset=utf-8", []byte(text+"\n"))
		return nil
	}
	if missing == nil {
		return api.WriteJSON(w, http.StatusOK, map[string]string{"status": good})
	}
	if e, ok := errors.AsType[*protocol.Error](missing); ok {
		return e
	}
	first, more, several := strings.Cut(missing.Error(), "\n")
	if several {
		first += fmt.Sprintf("; and %d more, see ?verbose", 1+strings.Count(more, "\n"))
	}
	return protocol.NoLeader.Errorf("not %s: %s", good, first)
}

// HealthHandler returns a handler for a separate listener that serves only /livez, /readyz,
// /startupz and /metrics, without authentication or limits. It keeps working after Shutdown.
func (s *Server) HealthHandler() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Content-Type-Options", "nosniff")
		var err error = protocol.NoSuchRoute.Errorf("this port serves only GET /livez, /readyz, /startupz and /metrics")
		if route := s.routes.Find(r); route != nil && isProbe(r) {
			err = route.Methods[r.Method](w, r)
		}
		if err != nil {
			api.WriteProblem(w, err)
		}
	})
}

// isProbe reports whether a request is a health check or a scrape of the metrics.
func isProbe(r *http.Request) bool {
	switch r.URL.Path {
	case "/livez", "/readyz", "/startupz", "/metrics":
		return r.Method == http.MethodGet || r.Method == http.MethodHead
	}
	return false
}
