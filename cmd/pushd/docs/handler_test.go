package docs

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/pushd/pushd/edge/http1"
)

// request serves a GET request. header has names and values.
func request(h http.Handler, path string, header ...string) *http1.Response {
	r := httptest.NewRequest(http.MethodGet, path, nil)
	for pair := range slices.Chunk(header, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	w := http1.NewResponse(r)
	h.ServeHTTP(w, r)
	return w
}

func TestFilesAreSharedAndHonorConditionsAndRanges(t *testing.T) {
	s := newSite()
	for _, path := range []string{"/docs/", "/docs/limits", "/docs/limits.md", "/docs/console.png", "/docs/docs.css", "/docs/core.min.js", "/openapi.json"} {
		whole := request(s, path, "If-None-Match", `"outdated"`)
		if whole.Status != http.StatusOK || !whole.IsShared() {
			t.Fatalf("%s: got status %d and shared = %t, want the file without a copy", path, whole.Status, whole.IsShared())
		}
		tag := whole.Fields.Get("ETag")
		for _, cached := range []string{tag, "W/" + tag, `"other", ` + tag, "*"} {
			if got := request(s, path, "If-None-Match", cached); got.Status != http.StatusNotModified {
				t.Errorf("%s with If-None-Match %s: got status %d, want 304", path, cached, got.Status)
			}
		}
		if got := request(s, path, "Range", "bytes=2-5"); string(got.Body) != string(whole.Body[2:6]) {
			t.Errorf("%s: got the range %.20q, want %q", path, got.Body, whole.Body[2:6])
		}
	}
}

func TestOnlySearchesBeyondTheLimitAreRefused(t *testing.T) {
	const search = "/docs/?q=webhook"
	s := newSite()
	var readers sync.WaitGroup
	for range 8 {
		readers.Go(func() {
			if got := request(s, search); got.Status != http.StatusOK {
				t.Errorf("got status %d for one of a few searches, want 200", got.Status)
			}
		})
	}
	readers.Wait()
	for range maxSearches {
		s.searches <- struct{}{}
	}
	for path, want := range map[string]int{search: 503, "/docs/missing": 503, "/docs/limits": 200} {
		if got := request(s, path); got.Status != want {
			t.Errorf("%s: got status %d, want %d", path, got.Status, want)
		}
	}
}

func TestALongQueryIsSearchedByItsBeginning(t *testing.T) {
	s := newSite()
	short, long := request(s, "/docs/?q=webhook"), request(s, "/docs/?q="+strings.Repeat("webhook+", 4000))
	if long.Status != http.StatusOK || !strings.Contains(string(long.Body), "webhooks#") || len(long.Body) > 2*len(short.Body) {
		t.Errorf("got status %d and %d bytes, want results of about %d bytes", long.Status, len(long.Body), len(short.Body))
	}
}
