package edge

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/pushd/pushd/protocol"
)

func TestTheConsolesFilesCountForNobody(t *testing.T) {
	s := newGuarded(t, "")
	requests := func(paths ...string) (n uint64) {
		for _, path := range paths {
			s.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "http://127.0.0.1"+path, nil))
		}
		for _, u := range s.Users("n1", protocol.UserQuery{}, nil).Users {
			n += u.Requests
		}
		return n
	}
	if got := requests("/", "/console", "/console/", "/console/console.css", "/console/users.js", "/pushd.js"); got != 0 {
		t.Errorf("got %d requests after the console's files, want 0", got)
	}
	if got := requests("/console/absent.js", "/v1/topics"); got != 2 {
		t.Errorf("got %d requests after an unknown file and a call of the API, want 2", got)
	}
}
