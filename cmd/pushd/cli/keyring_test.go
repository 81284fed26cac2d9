package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestKeyringStatusShowsTheNodesThatAreDown(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"nodes":[{"name":"n1","state":"alive","cluster_keys":["k1"]},{"name":"n2","state":"dead"},{"name":"n3","state":"dead","leaving":true}]}`)
	}))
	defer server.Close()
	out, talk, code := runWithInput("", "keyring status --server "+server.URL)
	if got := strings.Join(strings.Fields(out), " "); code != exitOK || !strings.HasSuffix(got, "n1 k1 n2 no response") {
		t.Errorf("got exit %d, %q and %q, want n1 with its key and n2 without a response", code, out, talk)
	}
}
