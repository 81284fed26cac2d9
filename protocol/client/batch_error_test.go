package client

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/pushd/pushd/protocol"
)

func TestTheErrorOfABatchIsWrappedOnlyOnRequest(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"results":[{"offset":1},{"error":{"code":"forbidden"}},{"offset":2}]}`)
	}))
	defer server.Close()
	for wanted, wantType := range map[bool]string{false: "*protocol.Error", true: "*client.BatchError"} {
		c, err := New(Options{Servers: []string{server.URL}, BatchErrors: wanted})
		if err != nil {
			t.Fatal(err)
		}
		stored, err := c.PublishBatch(t.Context(), []Event{{Topic: "a"}, {Topic: "b"}, {Topic: "a"}})
		c.Close()
		if len(stored) != 1 || fmt.Sprintf("%T", err) != wantType || protocol.CodeOf(err) != protocol.Forbidden {
			t.Errorf("got %d results and the %T %v, want 1 and a %s", len(stored), err, err, wantType)
		}
		if e, ok := errors.AsType[*BatchError](err); ok && (len(e.Results) != 2 || e.Results[1].Offset != 2) {
			t.Errorf("got the results %+v, want the last two", e.Results)
		}
	}
}
