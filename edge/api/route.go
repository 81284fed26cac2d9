package api

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/pushd/pushd/protocol"
)

// Handler answers a request. If it returns an error, it has written nothing.
type Handler func(w http.ResponseWriter, r *http.Request) error

// Route is one path of the API. A segment in braces matches any text. One segment may have
// the form {name...}, which also matches slashes.
type Route struct {
	Path       string
	segments   []string // of Path; set by NewRoutes
	spanning   int      // index of the segment {name...}, or -1; set by NewRoutes
	Methods    map[string]Handler
	Read       bool   // GET reads events, so an event loop answers it
	Public     bool   // needs no authentication
	AnyOrigin  bool   // Origin is not checked, because a signature authorizes each request
	AdminTopic string // clients need the right admin to this system topic; "": the handler checks their rights
	Guests     bool   // the handler also serves clients without a credential, if some topics are public

	// Permission names what the handler requires of a client, if the route is not Public and has no AdminTopic.
	Permission string
	// authorize checks that permission before the options, as is done for an AdminTopic; may be nil.
	authorize func(*http.Request) error
	// Options has an entry for each method but HEAD. The options of a method without one are not checked.
	Options map[string]Options

	// Operation is what a POST does, for the list of rejections; "": they are not listed. On a route without POST, it
	// is what a DELETE does.
	Operation protocol.Operation
	// ChangesNothing is set on a route that takes a POST only for the sake of its body.
	ChangesNothing bool
	// Source is set on a route that receives webhooks, whose rejections are listed for every method. It returns the
	// name of a request's source, and its topic if the source exists.
	Source func(r *http.Request) (name, topic string)
}

// NewRoutes makes a table of routes.
func NewRoutes(parts ...[]Route) Routes {
	list := slices.Concat(parts...)
	for i := range list {
		list[i].segments = strings.Split(list[i].Path[1:], "/")
		list[i].spanning = slices.IndexFunc(list[i].segments, func(s string) bool { return strings.HasSuffix(s, "...}") })
		for method, h := range list[i].Methods {
			if h != nil {
				list[i].Methods[method] = list[i].authorizing(list[i].checking(method, h))
			}
		}
		if get := list[i].Methods[http.MethodGet]; get != nil {
			get = acceptingStale(get)
			list[i].Methods[http.MethodGet], list[i].Methods[http.MethodHead] = get, get // net/http leaves out the body
		}
	}
	return list
}

func (t *Route) authorizing(next Handler) Handler {
	if t.authorize == nil {
		return next
	}
	return func(w http.ResponseWriter, r *http.Request) error {
		if err := t.authorize(r); err != nil {
			return err
		}
		return next(w, r)
	}
}

// Routes are a table of routes.
type Routes []Route

// Find returns a request's route, nil if there is none.
func (t Routes) Find(r *http.Request) *Route {
	segments := strings.Split(strings.TrimPrefix(r.URL.EscapedPath(), "/"), "/")
	for i := range t {
		if t[i].match(r, segments) {
			return &t[i]
		}
	}
	return nil
}

// On returns a table of methods with one method.
func On(method string, h Handler) map[string]Handler { return map[string]Handler{method: h} }

// Page returns the route of a page, a file or a probe, which anybody may GET.
func Page(path string, get Handler) Route {
	return Route{Path: path, Public: true, Methods: On(http.MethodGet, get), Options: TakesAny(http.MethodGet)}
}

// Redirect redirects to a relative path. [http.Redirect] would make the path absolute,
// which is wrong if a proxy adds a path prefix.
func Redirect(to string) Handler {
	return func(w http.ResponseWriter, _ *http.Request) error {
		w.Header().Set("Location", to)
		w.WriteHeader(http.StatusFound)
		return nil
	}
}

// Reads reports whether a request on this route reads events.
func (t *Route) Reads(r *http.Request) bool {
	return t != nil && t.Read && (r.Method == http.MethodGet || r.Method == http.MethodHead)
}

// Administers reports whether a request on this route may change the configuration or delete data. That is every
// request but reads and the [Route.Operation] of applications, so a new route is audited without saying so.
func (t *Route) Administers(r *http.Request) bool {
	switch r.Method {
	case http.MethodGet, http.MethodHead, http.MethodOptions:
		return false
	}
	return !t.Operates(r.Method) && !t.ChangesNothing
}

// Operates reports whether a method of this route is its [Route.Operation].
func (t *Route) Operates(method string) bool {
	return t.Operation != "" && (method == http.MethodPost || method == http.MethodDelete && t.Methods[http.MethodPost] == nil)
}

// NoRoute returns a route for the preflight of unknown paths. It allows every method.
func NoRoute() *Route {
	return &Route{Methods: map[string]Handler{http.MethodGet: nil, http.MethodPost: nil, http.MethodPut: nil, http.MethodPatch: nil, http.MethodDelete: nil}}
}

func (t *Route) match(r *http.Request, segments []string) bool {
	if at, extra := t.spanning, len(segments)-len(t.segments); at >= 0 && extra > 0 {
		segments = slices.Concat(segments[:at], []string{strings.Join(segments[at:at+extra+1], "/")}, segments[at+extra+1:])
	}
	if len(segments) != len(t.segments) {
		return false
	}
	for i, want := range t.segments {
		got, err := url.PathUnescape(segments[i])
		if err != nil {
			return false
		}
		if name, ok := strings.CutPrefix(want, "{"); ok && got != "" {
			r.SetPathValue(strings.TrimRight(name, ".}"), got)
		} else if got != want {
			return false
		}
	}
	return true
}

// Allow returns the value of the header Allow.
func (t *Route) Allow() string {
	list := []string{http.MethodOptions}
	for m := range t.Methods {
		list = append(list, m)
	}
	slices.Sort(list)
	return strings.Join(slices.Compact(list), ", ")
}
