package api

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"mime"
	"net/http"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/pushd/pushd/edge/console"
	"github.com/pushd/pushd/edge/http1"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/js"
	"github.com/pushd/pushd/protocol/wire"
)

// ErrorOf returns the error that a client gets for err. An unknown error becomes
// "internal", without details.
func ErrorOf(err error) *protocol.Error {
	if e, ok := errors.AsType[*protocol.Error](err); ok {
		return e
	}
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return protocol.PayloadTooLarge.Errorf("the request body is too large: %v", err)
	}
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return protocol.RequestTimeout.Errorf("the request body did not arrive within %v", BodyTimeout)
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return protocol.StoreTimeout.Errorf("the request timed out; if it was a publish, the event may be stored, and it is safe to retry with the same event id")
	}
	return protocol.Internal.Errorf("internal error; see the node's log")
}

// WriteProblem answers with application/problem+json.
func WriteProblem(w http.ResponseWriter, err error) {
	e := *ErrorOf(err)
	status := e.Code.Status()
	if status == http.StatusServiceUnavailable || status == http.StatusTooManyRequests {
		e.RetryAfter = max(e.RetryAfter, time.Second)
	}
	h := w.Header()
	if e.RetryAfter > 0 {
		h.Set("Retry-After", strconv.FormatInt(int64((e.RetryAfter+time.Second-1)/time.Second), 10))
	}
	if challenge := challengeOf(&e); challenge != "" && h.Get("WWW-Authenticate") == "" {
		h.Set("WWW-Authenticate", challenge)
	}
	h.Del("ETag")
	h.Set("Cache-Control", "no-store")
	WriteBody(w, status, "application/problem+json", wire.AppendProblem(nil, &e))
}

// challengeOf returns the WWW-Authenticate header of an error (RFC 6750 §3), ""
// if it needs none.
func challengeOf(e *protocol.Error) string {
	switch {
	case e.Code == protocol.Unauthorized:
		return `Bearer realm="pushd"`
	case e.Code == protocol.BadSignature:
		return `Signature realm="pushd"`
	case e.Code == protocol.Forbidden:
		return `Bearer realm="pushd", error="insufficient_scope"`
	case e.Code.Status() == http.StatusUnauthorized:
		return `Bearer realm="pushd", error="invalid_token"`
	}
	return ""
}

// WriteBody writes a whole answer.
func WriteBody(w http.ResponseWriter, status int, contentType string, body []byte) {
	h := w.Header()
	h.Set("Content-Type", contentType)
	h.Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(status)
	_, _ = w.Write(body) // an error means that the client is gone
}

// WriteJSON answers with v as JSON.
func WriteJSON(w http.ResponseWriter, status int, v any) error {
	body, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("encode a response: %w", err)
	}
	w.Header().Set("Cache-Control", "no-store")
	WriteBody(w, status, "application/json", append(body, '\n'))
	return nil
}

// WriteAnswer answers with v, unless there is an error.
func WriteAnswer(w http.ResponseWriter, v any, err error) error {
	if err != nil {
		return err
	}
	return WriteJSON(w, http.StatusOK, v)
}

// WriteDone answers with 204, unless there is an error.
func WriteDone(w http.ResponseWriter, err error) error {
	if err == nil {
		w.WriteHeader(http.StatusNoContent)
	}
	return err
}

// LimitWrite sets a time limit for the client to read the answer. 0 means no limit.
func LimitWrite(w http.ResponseWriter, d time.Duration) {
	var at time.Time
	if d > 0 {
		at = time.Now().Add(d)
	}
	_ = http.NewResponseController(w).SetWriteDeadline(at)
}

// consolePolicy is the Content-Security-Policy of the console: it may run only its own
// files, and connect only to the node that served it.
const consolePolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// StaticRoutes returns the routes of the embedded files. The caller may change them.
func StaticRoutes() []Route {
	list := slices.Clone(staticRoutes())
	for i := range list {
		list[i].Methods, list[i].Options = maps.Clone(list[i].Methods), maps.Clone(list[i].Options)
	}
	return list
}

// staticRoutes bundles and hashes the files once for all servers.
var staticRoutes = sync.OnceValue(func() []Route {
	recovery := Page("/pusher-recovery.js", forAnyPage(embedded("pusher-recovery.js", js.PusherRecovery())))
	recovery.AnyOrigin = true
	list := []Route{
		Page("/pushd.js", forAnyPage(embedded("pushd.js", js.Bundle()))),
		Page("/pushd-live-state.js", forAnyPage(embedded("pushd-live-state.js", js.LiveState()))),
		Page("/pushd-live-stream.js", forAnyPage(embedded("pushd-live-stream.js", js.LiveStream()))),
		Page("/pushd-push.js", forAnyPage(embedded("pushd-push.js", js.Push()))),
		Page("/pushd-push-worker.js", forAnyPage(embedded("pushd-push-worker.js", js.PushWorker()))),
		recovery,
	}
	files, err := console.Files.ReadDir(".")
	if err != nil {
		panic("edge: embedded folder is missing: " + err.Error())
	}
	for _, f := range files {
		at := "/console/" + strings.TrimSuffix(f.Name(), "index.html")
		list = append(list, Page(at, file(console.Files, f.Name())))
	}
	return list
})

// forAnyPage lets pages of all origins load a file. The file has no secrets, and the
// node checks the origin again when the page uses the API.
func forAnyPage(serve Handler) Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		if h := w.Header(); h.Get("Access-Control-Allow-Origin") == "" {
			h.Set("Access-Control-Allow-Origin", "*")
		}
		return serve(w, r)
	}
}

// DocsRoutes returns the routes of the guide, none if docs is nil.
func DocsRoutes(docs http.Handler) []Route {
	if docs == nil {
		return nil
	}
	get := func(w http.ResponseWriter, r *http.Request) error {
		docs.ServeHTTP(w, r)
		return nil
	}
	return []Route{Page("/docs", Redirect("docs/")), Page("/docs/", get), Page("/docs/{page}", get), Page("/openapi.json", get)}
}

func file(files fs.FS, name string) Handler {
	body, err := fs.ReadFile(files, name)
	if err != nil {
		panic("edge: embedded file is missing: " + err.Error())
	}
	return embedded(name, body)
}

// embedded serves one embedded file, with a hash of its content as ETag.
func embedded(name string, body []byte) Handler {
	sum := sha256.Sum256(body)
	tag := `"` + hex.EncodeToString(sum[:12]) + `"`
	contentType := mime.TypeByExtension(path.Ext(name))
	if path.Ext(name) == ".js" {
		contentType = "text/javascript; charset=utf-8" // the system's MIME table may differ
	}
	return func(w http.ResponseWriter, r *http.Request) error {
		h := w.Header()
		h.Set("ETag", tag)
		h.Set("Cache-Control", "no-cache")
		h.Set("Content-Security-Policy", consolePolicy)
		h.Set("Referrer-Policy", "no-referrer")
		if strings.Contains(r.Header.Get("If-None-Match"), tag) {
			w.WriteHeader(http.StatusNotModified)
			return nil
		}
		h.Set("Content-Type", contentType)
		h.Set("Content-Length", strconv.Itoa(len(body)))
		http1.WriteShared(w, http.StatusOK, body)
		return nil
	}
}

// OnGet answers GET by a handler of net/http. If that is nil, the answer is 404.
func OnGet(h http.Handler) map[string]Handler {
	return On(http.MethodGet, func(w http.ResponseWriter, r *http.Request) error {
		if h == nil {
			return protocol.NoSuchRoute.Errorf("this node does not have %s", protocol.Quote(r.URL.Path))
		}
		w.Header().Set("Cache-Control", "no-store")
		h.ServeHTTP(w, r)
		return nil
	})
}
