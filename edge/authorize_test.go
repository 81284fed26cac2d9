package edge

import (
	"crypto/rand"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/edge/auth"
	"github.com/pushd/pushd/edge/pusher"
)

var everything = map[string][]string{"**": {"*"}, "$**": {"*"}}

// newRoutedSite has every route. Its services are hollow: a handler that acts on one panics, which gives 500.
func newRoutedSite(t *testing.T) *site {
	return newGuarded(t, "# no keys\n", func(o *Options) {
		o.Routes, o.Revocations = pusher.New(pusher.Options{}).Routes, struct{ api.Revocations }{}
		withScheduler(o)
	})
}

// eachRequest calls visit with a request for each method of each route that needs a credential.
func (s *site) eachRequest(visit func(method, target string)) {
	for _, route := range s.routes {
		target := regexp.MustCompile(`\{[^}]*\}`).ReplaceAllString(route.Path, "1")
		if route.Path == "/v1/cluster/restore" {
			target += "?id=1"
		}
		for method := range route.Methods {
			switch reads := method == http.MethodGet || method == http.MethodHead; {
			case route.Public && !reads && !strings.HasPrefix(route.Path, "/apps/"):
				s.t.Errorf("%s %s is public; like Pusher's routes, it must verify its signature after the body, and test that", method, route.Path)
			case !route.Public && !(route.Read && reads):
				visit(method, target)
			}
		}
	}
}

func (s *site) call(method, target, credential string, body io.Reader) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(method, target, body)
	if credential != "" {
		r.Header.Set("Authorization", "Bearer "+credential)
	}
	s.ServeHTTP(w, r)
	return w
}

// pause is an empty part of a body. Reading it runs the function.
type pause func()

func (p pause) Read([]byte) (int, error) {
	p()
	return 0, io.EOF
}

// withKey makes a new API key the only one. It returns a function that gives it other permissions, or removes it.
func (s *site) withKey(t *testing.T, caps map[string][]string) (key string, change func(cap string)) {
	key, line, err := auth.NewAPIKey("backend", caps, nil)
	if err != nil {
		t.Fatal(err)
	}
	load := func(text string) {
		rewrite(t, s.options.Auth.Options.KeysFile, "# "+rand.Text()+"\n"+text)
		s.options.Auth.LookAtFiles()
	}
	load(string(line))
	return key, func(cap string) {
		if cap == "" {
			load("")
		} else {
			load(regexp.MustCompile(`"cap":\{.*?\}`).ReplaceAllLiteralString(string(line), `"cap":`+cap))
		}
	}
}

func TestEveryRouteNeedsACredential(t *testing.T) {
	s := newRoutedSite(t)
	s.eachRequest(func(method, target string) {
		if got := s.call(method, target, "", strings.NewReader("{}")); got.Code != http.StatusUnauthorized {
			t.Errorf("%s %s: got %d %s, want 401", method, target, got.Code, got.Body)
		}
	})
}

func TestEveryRouteChecksItsCredentialAgainWhenTheBodyArrives(t *testing.T) {
	s, revocations := newRoutedSite(t), catalog.NewStateMachine()
	newToken := func() (text, sub string) {
		sub = rand.Text()
		return token(t, jwt.MapClaims{"sub": sub, "exp": in(3600), "cap": everything}), sub
	}
	for name, issue := range map[string]func() (credential string, withdraw func()){
		"revoked token": func() (string, func()) {
			text, sub := newToken()
			return text, func() { revoke(t, revocations, s.options.Auth, catalog.Revocation{ID: sub, Before: in(1)}) }
		},
		"expired token": func() (string, func()) {
			text, _ := newToken()
			shared, _ := s.options.Auth.Identify(t.Context(), text)
			return text, func() { shared.Expires = time.Now().Add(-time.Minute) }
		},
		"removed key": func() (string, func()) {
			key, change := s.withKey(t, everything)
			return key, func() { change("") }
		},
		"narrowed key": func() (string, func()) {
			key, change := s.withKey(t, everything)
			return key, func() { change(`{"other":["sub"]}`) }
		},
	} {
		late := 0
		s.eachRequest(func(method, target string) {
			credential, withdraw := issue()
			waited := false
			got := s.call(method, target, credential, io.MultiReader(strings.NewReader("{}"), pause(func() {
				withdraw()
				waited = true
			})))
			if !waited {
				return // the handler ignores the body, so it has acted at once
			}
			if name == "narrowed key" && target == "/v1/tickets" {
				return // a ticket needs no permission
			}
			late++
			want := s.call(method, target, credential, strings.NewReader("{}"))
			if got.Code != want.Code || got.Body.String() != want.Body.String() || !regexp.MustCompile(`"status":40[13]`).Match(got.Body.Bytes()) && got.Code != http.StatusMultiStatus {
				t.Errorf("%s, %s %s: got %d %s, want a refusal like %d %s", name, method, target, got.Code, got.Body, want.Code, want.Body)
			}
		})
		if late < 20 {
			t.Errorf("%s: only %d requests waited for their bodies, want at least 20", name, late)
		}
	}
}

func TestALateBodyMeetsTheKeysPresentPermissionsOnEveryProtocol(t *testing.T) {
	s, payload := newRoutedSite(t), strings.Repeat("x", 40<<10)
	for _, h2 := range []bool{false, true} {
		transport := &http.Transport{Protocols: new(http.Protocols), ExpectContinueTimeout: deadline}
		transport.Protocols.SetHTTP1(!h2)
		transport.Protocols.SetUnencryptedHTTP2(h2)
		defer transport.CloseIdleConnections()
		for coding, body := range map[string]string{"identity": payload, "gzip": gzipped(payload)} {
			for cap, want := range map[string]int{"": 401, `{"b":["pub"]}`: 403, `{"a":["pub"]}`: 201} {
				key, change := s.withKey(t, everything)
				continued := false
				ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{Got100Continue: func() { continued = true }})
				r, _ := http.NewRequestWithContext(ctx, http.MethodPost, s.url+"/v1/topics/a/events",
					io.MultiReader(strings.NewReader(body[:20]), pause(func() { change(cap) }), strings.NewReader(body[20:])))
				r.ContentLength = int64(len(body))
				r.Header = http.Header{"Authorization": {"Bearer " + key}, "Expect": {"100-continue"}, "Content-Encoding": {coding}, "Content-Type": {"text/plain"}}
				resp, err := transport.RoundTrip(r)
				if err != nil {
					t.Fatal(err)
				}
				_ = resp.Body.Close()
				if resp.StatusCode != want || !continued {
					t.Errorf("%s, %s, cap %s: got %d (100 Continue: %v), want %d", resp.Proto, coding, cap, resp.StatusCode, continued, want)
				}
			}
		}
	}
	wantTexts(t, s.get("/v1/topics/a/events", bearer(token(t, ann(mayAll)))...).page().Events, payload, payload, payload, payload)
}

func TestNoRouteBuildsAnOversizedBodyInMemory(t *testing.T) {
	s, admin := newRoutedSite(t), token(t, ann(everything))
	var bodies []string
	for _, size := range []int{15 << 10, 63 << 10, 2<<20 - 100} { // just below each limit
		bodies = append(bodies,
			"["+strings.Repeat("{},", size/3)+"{}]", strings.Repeat("[", size),
			`{"topics":[`+strings.Repeat(`"",`, size/3)+`""]}`, `[{"until":[`+strings.Repeat("0,", size/2)+"0]}]")
	}
	s.eachRequest(func(method, target string) {
		for _, body := range bodies {
			if method == http.MethodGet || method == http.MethodHead || strings.HasSuffix(target, "/events") {
				return
			}
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			s.call(method, target, admin, strings.NewReader(body))
			runtime.ReadMemStats(&after)
			if got, limit := after.TotalAlloc-before.TotalAlloc, uint64(4<<20+16*len(body)); got > limit {
				t.Errorf("%s %s with %.14s… (%d bytes): allocated %d bytes, want at most %d", method, target, body, len(body), got, limit)
			}
		}
	})
}

func TestAMistakenPusherPathGetsPushersPaths(t *testing.T) {
	if got := newSite(t).do(http.MethodPost, "/users/1/terminate_connections", "").want(404).Body; !strings.Contains(got, "/apps/ID") {
		t.Errorf("got %s, want Pusher's paths", got)
	}
}
