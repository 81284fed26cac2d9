package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestRevokingPointsOutWhatIsTakenLiterally(t *testing.T) {
	echo := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = io.Copy(w, r.Body) }))
	defer echo.Close()
	for _, c := range []struct {
		sub, want string
		code      int
	}{{"e ", "whitespace", exitUsage}, {`"ann"`, "with its quotes", exitOK}, {"c,d", "as one value", exitOK}, {"o'neil jr", "", exitOK}} {
		code, _, talk := pushd("", "token", "revoke", "--sub", c.sub, "--server", echo.URL)
		if code != c.code || !strings.Contains(talk, c.want) || c.want == "" && talk != "" {
			t.Errorf("%q: got exit code %d and %q, want %d and %q", c.sub, code, talk, c.code, c.want)
		}
	}
}

func TestAFailedSaveNamesTheServer(t *testing.T) {
	t.Chdir(t.TempDir())
	isolated := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = io.WriteString(w, `{"code":"no_leader","detail":"this node at `+r.Host+` has no quorum"}`)
	})
	a, b := httptest.NewServer(isolated), httptest.NewServer(isolated)
	defer a.Close()
	defer b.Close()
	code, _, talk := pushd("", "snapshot", "save", "s", "--server", a.URL+","+b.URL)
	names := func(url string) bool {
		return strings.Contains(talk, url+": this node at "+strings.TrimPrefix(url, "http://"))
	}
	if code == exitOK || !names(a.URL) && !names(b.URL) {
		t.Errorf("got exit code %d and %q, want the URL of the server that responded", code, talk)
	}
}

func TestAnEmptyEventIDIsRefused(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	for _, flag := range []string{"--id=", "--id= "} {
		if code, _, talk := pushd("", "publish", "a", "x", flag, "--server", server.URL); code != exitUsage || !strings.Contains(talk, " is empty;") {
			t.Errorf("%s: got exit code %d and %q, want 2", flag, code, talk)
		}
	}
}
