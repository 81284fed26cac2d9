package edge

import (
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/edge/auth"
	"github.com/pushd/pushd/edge/limits"
)

// checkLocal keeps the clients of other hosts from a node without keys. It applies to the routes that would otherwise
// need a credential.
func (s *Server) checkLocal(r *http.Request, from *limits.Client) error {
	err := s.origins.CheckLocal(r, from)
	if err != nil && s.remoteClient.allow(time.Minute) {
		s.log.Warn("request from another host rejected", "err", err)
	}
	return err
}

// serveAuthorized runs a route's handler for an authorized client. The client decides when its
// body arrives, so the handler receives the body only while the credential is unchanged.
// Otherwise the request starts over, and gets the response that a new one would get.
func (s *Server) serveAuthorized(w *tracker, r *http.Request, route *api.Route, h api.Handler) error {
	if route.Public {
		return s.servePublic(w, r, h)
	}
	var body *guardedBody
	for {
		authorized, err := s.identifier.Authorize(r, route)
		if authorized != nil {
			w.who = api.PrincipalOf(authorized)
		}
		if err != nil {
			return err
		}
		if w.who == nil || r.Body == http.NoBody {
			return h(w, authorized)
		}
		if body == nil {
			body = &guardedBody{ReadCloser: r.Body}
		} else if body.delivered > 0 || body.who == w.who { // starting over is impossible, or would change nothing
			return body.interruption
		}
		body.who, body.interruption, authorized.Body = w.who, nil, body
		if err := h(w, authorized); body.interruption == nil || w.written {
			return err
		}
	}
}

// guardedBody is a request body that fails as soon as its client's credential has expired, or
// was revoked, removed or given other permissions.
type guardedBody struct {
	io.ReadCloser
	who          *auth.Principal
	interruption error  // why a Read has failed for that reason
	unread       []byte // received, but not delivered to the handler
	delivered    int    // bytes
}

func (b *guardedBody) Read(p []byte) (n int, err error) {
	if len(b.unread) > 0 {
		n = copy(p, b.unread)
		b.unread = b.unread[n:]
	} else {
		n, err = b.ReadCloser.Read(p)
	}
	if b.interruption == nil {
		b.interruption = b.who.Recheck(time.Now())
	}
	if b.interruption != nil {
		b.unread = slices.Concat(p[:n], b.unread)
		return 0, b.interruption
	}
	b.delivered += n
	return n, err
}

// Unread takes back what an interrupted handler has read.
func (b *guardedBody) Unread(read []byte) {
	if b.interruption != nil {
		b.unread = append(read, b.unread...)
		b.delivered -= len(read)
	}
}
