package edge

import (
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/edge/auth"
	"github.com/pushd/pushd/protocol"
)

// serveAuthorized runs a route's handler for an authorized client. The client decides when its
// body arrives, so the handler receives the body only while the credential is unchanged.
// Otherwise the request starts over, and gets the response that a new one would get.
func (s *Server) serveAuthorized(w *tracker, r *http.Request, route *api.Route, h api.Handler) error {
	var body *guardedBody
	for {
		authorized, err := s.identifier.Authorize(r, route)
		if err != nil {
			return err
		}
		if w.who = api.PrincipalOf(authorized); w.who == nil || r.Body == http.NoBody {
			return h(w, authorized)
		}
		switch {
		case body == nil:
			body = &guardedBody{ReadCloser: r.Body}
		case body.delivered > 0 || body.who == w.who:
			return errCredentialChanged()
		}
		body.who, body.interrupted, authorized.Body = w.who, false, body
		if err := h(w, authorized); !body.interrupted || w.written {
			return err
		}
	}
}

// guardedBody is a request body that fails as soon as its client's credential has expired, or
// was revoked, removed or given other permissions.
type guardedBody struct {
	io.ReadCloser
	who         *auth.Principal
	interrupted bool   // a Read has failed for that reason
	unread      []byte // received, but not delivered to the handler
	delivered   int    // bytes
}

func (b *guardedBody) Read(p []byte) (n int, err error) {
	if len(b.unread) > 0 {
		n = copy(p, b.unread)
		b.unread = b.unread[n:]
	} else {
		n, err = b.ReadCloser.Read(p)
	}
	if b.interrupted = b.interrupted || !b.who.IsCurrent(time.Now()); b.interrupted {
		b.unread = slices.Concat(p[:n], b.unread)
		return 0, errCredentialChanged()
	}
	b.delivered += n
	return n, err
}

// Unread takes back what an interrupted handler has read.
func (b *guardedBody) Unread(read []byte) {
	if b.interrupted {
		b.unread = append(read, b.unread...)
		b.delivered -= len(read)
	}
}

func errCredentialChanged() error {
	return protocol.Overloaded.Errorf("the credential changed while the request was in progress; nothing was done, send it again")
}
