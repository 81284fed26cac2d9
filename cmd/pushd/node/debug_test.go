package node

import (
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
)

func TestTheDebugCommandLineHasNoPasswords(t *testing.T) {
	defer func(args []string) { os.Args = args }(os.Args)
	os.Args = []string{"pushd", "--webhook-proxy=http://u:pw@a:1", "--otlp-endpoint", "http://b?key=k"}
	w := httptest.NewRecorder()
	new(Node).debugHandler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/debug/pprof/cmdline", nil))
	if want := "pushd\x00--webhook-proxy=http://u:xxxxx@a:1\x00--otlp-endpoint\x00http://b?key=xxxxx"; w.Body.String() != want {
		t.Errorf("got %q, want %q", w.Body, want)
	}
}
