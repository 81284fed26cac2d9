package dispatch

import (
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

func TestARegisteredFormatEncodesRequestsAndSkipsTheHandshake(t *testing.T) {
	var failed atomic.Bool
	quoted := Format{Encode: func(_ []string, e *protocol.Event) ([]byte, http.Header, error) {
		switch {
		case e == nil:
			return []byte("test"), nil, nil
		case string(e.Data) == "skip":
			return nil, nil, nil
		case !failed.Swap(true):
			return nil, nil, errors.New("unknown app")
		}
		return []byte("<" + string(e.Data) + ">"), http.Header{"X-Key": {"k"}}, nil
	}}
	testCluster(t, 1, Options{Formats: map[string]Format{"quoted": quoted}}, func(t *testing.T, c *cluster) {
		spec := protocol.WebhookSpec{URL: "https://a.example/", Topics: []string{"t"}, Format: "quoted", Ordering: "ordered"}
		w := c.create(spec)
		for _, data := range []string{"a", "skip", "b"} {
			c.publish("t", data)
		}
		time.Sleep(10 * time.Second)
		_, tested := c.Test(t.Context(), w.ID)
		_, resent := c.Resend(t.Context(), w.ID, protocol.WebhookResend{Topic: "t", Offset: 1})
		if err := errors.Join(tested, resent); err != nil {
			t.Fatal(err)
		}
		wantStrings(t, "bodies", c.network.bodies("a.example"), []string{"<a>", "<b>", "test", "<a>"})
		if h := c.network.requests("a.example")[0].header; h.Get("X-Key") != "k" || h.Get("Content-Type") != "application/json" {
			t.Errorf("got headers %v, want X-Key and application/json", h)
		}
		if w, err := c.Patch(t.Context(), w.ID, protocol.WebhookPatch{Format: new("standard")}); err != nil || w.State != protocol.WebhookVerifying {
			t.Errorf("with a built-in format: got state %q, %v, want verifying", w.State, err)
		}
	})
}
